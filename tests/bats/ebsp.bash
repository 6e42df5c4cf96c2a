# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Loaded by every .bats file (`load ebsp`).  A test runs in a folder of its
# own; it never sleeps for a condition but waits for it with a limit; and it
# fails when it leaves an ebsp process behind.
#
# A file that needs its own setup() or teardown() calls ebsp_setup or
# ebsp_teardown in it.
bats_require_minimum_version 1.5.0

# By hand (`bats ../tests/bats/x.bats`) nothing is set: take the build that we
# are in, else the one of quickstart.
EBSP_SRCDIR=${EBSP_SRCDIR:-$(cd "$BATS_TEST_DIRNAME/../.." && pwd)}
if [ -z "${EBSP_BUILDDIR:-}" ]; then
    EBSP_BUILDDIR=$EBSP_SRCDIR/build
    [ ! -x "$PWD/ebsp" ] || EBSP_BUILDDIR=$PWD
fi
EBSP=${EBSP:-$EBSP_BUILDDIR/ebsp}
EBSP_SHARED=${EBSP_SHARED:-$EBSP_SRCDIR/../shared}
export EBSP_SRCDIR EBSP_BUILDDIR EBSP EBSP_SHARED
# A run fails after a change of a rank's state that slot_state.c does not allow.
export EBSP_TEST_STRICT=1
# A run begins with all of its workers, however busy the machine is.
export EBSP_TEST_START_WITH_ALL=1
# A busy machine makes workers late at random.  Only a run of so many seconds
# says that in its last lines.
export EBSP_TEST_ADVICE=inf

# print_helpers: says in which helpers a command has failed.
print_helpers() {
    local i
    ((BASH_SUBSHELL == 0)) || return 0
    for ((i = 1; i < ${#FUNCNAME[@]}; i++)); do
        [[ ${FUNCNAME[i]} != @(test|bats)_* ]] || break
        echo "in ${FUNCNAME[i]}, ${BASH_SOURCE[i]##*/}:${BASH_LINENO[i - 1]}" >&4
    done
}

ebsp_setup() {
    # bats records the stack before each command, which takes far longer than most
    # commands.  Here it does so only for the lines of the case.
    set +T
    declare -ft "$BATS_TEST_NAME"
    trap 'bats_error_trap; trap - DEBUG; print_helpers' ERR
    cd "$BATS_TEST_TMPDIR" || return
    export HOME=$BATS_TEST_TMPDIR LC_ALL=C.UTF-8 TZ=UTC
    unset EBSP_POLICY_PATH SLURM_JOB_ID XDG_CACHE_HOME
    # No test reaches for a real address of a data set.
    export EBSP_DATA_MIRROR=none
    pids=()
    leftover_grace=10
}

ebsp_teardown() {
    local pid left=() status=0
    [ ! -e "$BATS_TEST_TMPDIR.failed" ] || ! cat "$BATS_TEST_TMPDIR.failed" ||
        status=1
    if ((${#pids[@]})); then
        kill "${pids[@]}" 2>/dev/null || true
        for pid in "${pids[@]}"; do
            ended "$pid" || kill -KILL "$pid" 2>/dev/null || true
        done
    fi
    # A worker notices that its coordinator is gone; it may take a moment.
    within "$leftover_grace" no_leftovers && return "$status"
    mapfile -t left < <(leftovers)
    for pid in "${left[@]}"; do
        echo "left behind: $pid $(tr '\0' ' ' <"/proc/$pid/cmdline")" >&2
    done
    kill -KILL "${left[@]}" 2>/dev/null || true
    return 1
}

setup() { ebsp_setup; }
teardown() { ebsp_teardown; }

# fail_later MESSAGE: makes the test fail at its end.  A helper needs this inside
# "$(...)", where its exit status is lost and two empty answers are equal.
fail_later() {
    echo "$1" >>"$BATS_TEST_TMPDIR.failed"
    return 1
}

# --- running ---------------------------------------------------------------

# ebsp ARG...: the program of this build.
ebsp() { "$EBSP" "$@"; }

# run_ebsp ARG...: sets $status, $output, $stderr and their lines.
run_ebsp() { run --separate-stderr -- "$EBSP" "$@"; }

# expect STATUS ARG...: run_ebsp that must end with this exit status.
expect() {
    local want=$1
    shift
    run_ebsp "$@"
    [ "$status" -eq "$want" ] && return
    echo "ebsp $*: exit status $status, expected $want"
    return 1
}

# stdout_has TEXT, stderr_has TEXT: of the last run_ebsp; plain text.
stdout_has() {
    # shellcheck disable=SC2154 # set by run
    [[ $output == *"$1"* ]] || { echo "no '$1' in stdout" && return 1; }
}
stderr_has() {
    # shellcheck disable=SC2154 # set by run --separate-stderr
    [[ $stderr == *"$1"* ]] || { echo "no '$1' in stderr" && return 1; }
}

# bg LOG CMD...: runs in the background, stdout and stderr in LOG; its process
# id is $!.  Descriptors 3 and 4 belong to bats, which would wait for a child
# that keeps them open.
bg() {
    local log=$1
    shift
    [ "$1" != ebsp ] || set -- "$EBSP" "${@:2}"
    # The child may open the log only after the case has begun to read it.
    [ ! -f "$log" ] || : >"$log"
    "$@" >"$log" 2>&1 3>&- 4>&- &
    pids+=($!)
}

# --- waiting ---------------------------------------------------------------

# within SECONDS CMD...: until CMD succeeds.  EBSP_TEST_PATIENCE multiplies
# the limit on slow builds (sanitizers, valgrind).
within() {
    local end=$((SECONDS + $1 * ${EBSP_TEST_PATIENCE:-1})) tries=0 pause=0.05
    shift
    until "$@"; do
        ((SECONDS <= end)) || return 1
        # A long wait must not take the processors from what it waits for.
        # Nobody writes to this pipe, so reading it sleeps without a new process.
        ((tries++ < 20)) || pause=0.15
        read -rt "$pause" _ <>"$BATS_RUN_TMPDIR/silence" || true
    done
}
[ -p "$BATS_RUN_TMPDIR/silence" ] || mkfifo "$BATS_RUN_TMPDIR/silence"

# wait_for FILE PATTERN [SECONDS]: until a line of FILE matches.
wait_for() {
    within "${3:-20}" grep -qs -e "$2" -- "$1" && return
    echo "no '$2' in $1:"
    cat -- "$1"
    return 1
}

# ended PID [SECONDS]: until a background process has ended.
ended() { within "${2:-20}" is_gone "$1"; }
is_gone() { ! kill -0 "$1" 2>/dev/null; }

# finish PID [SECONDS]: waits for it; sets $status.
finish() {
    ended "$1" "${2:-60}" || {
        echo "process $1 still runs" && return 1
    }
    status=0
    wait "$1" || status=$?
}

# leftovers: ids of ebsp processes that this test started and did not end.
leftovers() {
    local process file files=()
    for process in /proc/[0-9]*; do
        [[ ! $process/exe -ef $EBSP ]] || files+=("$process/environ")
    done
    ((${#files[@]})) || return 0
    # shellcheck disable=SC2013 # these paths have no spaces
    for file in $(grep -lsxzF "BATS_TEST_TMPDIR=$BATS_TEST_TMPDIR" "${files[@]}" || true); do
        echo "${file//[^0-9]/}"
    done
}
no_leftovers() { [ -z "$(leftovers)" ]; }

# --- kernels ---------------------------------------------------------------

# use_quick_kernels: is for files whose tiny networks only keep a run busy.  Such a
# run spends a third of its time while oneDNN generates kernels for AVX2, and those
# for SSE4.1 come at once.  It acts in the legs that shorten the start of Python, too.
# A real sshd does not pass the variable on, so its workers would get other bits.
use_quick_kernels() {
    [ -z "${EBSP_TEST_STARTUP:-}" ] || export DNNL_MAX_CPU_ISA=SSE41
}

# --- sanitizers and Python -------------------------------------------------

# sanitizer_runtime: prints the library that must be the first of a process if the
# code of this build is to run in it.  A plain build has none.
sanitizer_runtime() {
    [[ ${EBSP_SANITIZE:-} != *address* ]] || ${CC:-cc} -print-file-name=libasan.so
}

# preloading NAME CMD...: runs it with the library tests/tools/NAME.so.
preloading() {
    local library=tests/tools/$1.so
    [ -e "$EBSP_BUILDDIR/$library" ] || skip "needs: make $library"
    # The programs of the system get it, too, and they do not free their memory.
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 \
        LD_PRELOAD="$(sanitizer_runtime) $EBSP_BUILDDIR/$library" "${@:2}"
}

# This keeps the user's cache, because each test gets a home folder of its own.
users_cache=${XDG_CACHE_HOME:-$HOME/.cache}

# newest_python [OPTION]: prints the Python with the newest PyTorch; fails without one.
newest_python() {
    XDG_CACHE_HOME=$users_cache "$EBSP_SRCDIR/tests/newest-python" "${1:---installed}"
}

# use_python [PYTHON]: from here on $python is this interpreter, started so that it
# can load the libebsp.so of this build.  The default is EBSP_TORCH_PYTHON, else
# the one with the newest PyTorch, else the system's.
# shellcheck disable=SC2120 # other files pass one
use_python() {
    local runtime real=${1:-$(newest_python --default)}
    runtime=$(sanitizer_runtime)
    python=$BATS_TEST_TMPDIR.python/python3
    mkdir -p "${python%/*}"
    {
        echo '#!/bin/sh'
        # The sanitizer looks for the exceptions of C++ at the start, and Python
        # does not free its memory at the end.
        # shellcheck disable=SC2016 # the script expands it
        [ -z "$runtime" ] || printf 'export LD_PRELOAD="%s libstdc++.so.6" %s\n' \
            "$runtime" 'ASAN_OPTIONS="$ASAN_OPTIONS:detect_leaks=0"'
        echo "export EBSP_TEST_STARTUP='${EBSP_TEST_STARTUP:-}'" # also over ssh
        # Large pages spare the import of PyTorch a third of its page faults.
        [ -z "${EBSP_TEST_STARTUP:-}" ] ||
            echo 'export GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=16777216'
        printf 'exec "%s" "$@"\n' "$real"
    } >"$python"
    chmod +x "$python"
}

# python_in_path: makes the command "python3" that of use_python.
python_in_path() {
    use_python
    PATH=${python%/*}:$PATH
}

# --- conditions and files --------------------------------------------------

# requires CMD...: skips, does not fail, when the machine lacks something.
requires() {
    "$@" >/dev/null 2>&1 || skip "needs: $*"
}

# shared FILE: skips where the data sets beside the source are absent.
shared() {
    [ -e "$EBSP_SHARED/$1" ] || skip "no $1 beside the source"
}

# shell_script FILE TEXT: writes a program that sh runs.
shell_script() {
    printf '#!/bin/sh\n%s\n' "$2" >"$1"
    chmod +x "$1"
}

# jq 1.7 keeps numbers as they are written: it prints 0.0, and 0.10000000000000001
# is not 0.1.  This filter makes doubles of them, as earlier versions do by themselves.
as_doubles='if (1.0 | tojson) == "1" then . else walk(if type == "number" then . + 0 else . end) end'

# quick_jq ARG...: runs gojq where it is installed, which starts in a tenth of the
# time of jq 1.6.  It sorts the keys of objects, and lacks a few functions.
quick_jq() {
    if hash gojq 2>/dev/null; then gojq "$@"; else jq "$@"; fi
}

# json FILE EXPRESSION: prints what jq finds, strings without quotes.
json() {
    command -v jq >/dev/null || skip "needs: jq"
    jq -r "$as_doubles | $2" -- "$1"
}

# jq_true ARG...: runs jq, which must print something, and neither false nor null.
# The option -e of jq passes an empty input, and looks only at the last value.
jq_true() { prints_true jq -c "$@"; }
prints_true() {
    local values
    values=$("$@") || return
    echo "$values"
    [[ ! $'\n'$values$'\n' =~ $'\n'(false|null)?$'\n' ]]
}

# json_true FILE EXPRESSION: the jq expression holds; else shows the file.
# Only jq can refute it, so it may use what gojq lacks.
json_true() {
    local text
    command -v jq >/dev/null || skip "needs: jq"
    text=$(cat -- "$1") || return
    prints_true gojq -c "$2" <<<"$text" &>/dev/null && return
    jq_true "$as_doubles | $2" <<<"$text" >/dev/null && return
    printf '%s\n' "not true in $1: $2" "$text"
    return 1
}
