# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Many builds and their tests, counted together.
#
#   legs_into FOLDER                  where logs go
#   leg NAME FOLDER COMMAND...        as many as there are
#   legs_of COMMAND...                those of another script that counts so
#   legs_end                          the slowest tests, then "N passed, N failed";
#                                     status 1 when any failed
#
# A skip counts as a failure unless tests/skips has its reason, or the reason matches
# the pattern $may_skip.

legs_into() {
    logs=$1 passed=0 failed=0 skipped=0
    : >"$logs/times"
    mapfile -t good_reasons < <(
        grep -qx ID=debian /etc/os-release 2>/dev/null || other='|other'
        sed -nE "s/^(any${other:-}) +//p" "$(dirname "${BASH_SOURCE[0]}")/skips")
}

# is_good_reason LINE: the line is about a case, about tests/distro or about a file.
is_good_reason() {
    local pattern reason
    case $1 in
    *"# SKIP "*) reason=${1#*"# SKIP "} ;;
    *": skipped: "*) reason=${1#*": skipped: "} ;;
    *) reason=${1#*" - "} ;;
    esac
    for pattern in "${good_reasons[@]}" ${may_skip:+"$may_skip"}; do
        # shellcheck disable=SC2053 # it is a pattern
        [[ $reason != $pattern ]] || return 0
    done
    return 1
}

# unlisted_skips LOG: prints the skips that have no good reason.
unlisted_skips() {
    local line
    sed -nE '/^[a-z]+: skipped: /p; s/^SKIP: //p' "$1" | while IFS= read -r line; do
        is_good_reason "$line" ||
            echo "skipped, but tests/skips lacks the reason: $line"
    done
}

# results FOLDER: the files that automake's TAP driver wrote, those of other
# builds inside it left out.
results() {
    find "$1" -path "$1/variants" -prune -o -name '*.trs' -print
}

# explain LOG: the failed tests with what they said, or else the log's end.
explain() {
    awk '/^not ok/ { shown = 1; lines = 0 }
        /^(ok|PASS)/ { lines = 99 }
        shown && !/^(FAIL|ERROR):/ && lines++ < 30 { print }
        END { exit !shown }' "$1" || tail -n 20 "$1"
}

# times_of TEST NAME: a line "SECONDS NAME: CASE" for each case that BATS has
# timed in TEST.log, else one line "SECONDS NAME" for the whole test.
times_of() {
    { cat "$1.log" "$1.trs" 2>/dev/null || true; } | awk -v name="$2" '
        /^(not )?ok / && match($0, / in [0-9]+ms/) {
            seconds = substr($0, RSTART + 4, RLENGTH - 6) / 1000
            $0 = substr($0, 1, RSTART - 1)
            sub(/^(not )?ok [0-9]+ /, "")
            printf "%6.1f %s: %s\n", seconds, name, $0
            cases++
        }
        $1 == ":seconds:" && !cases { printf "%6.1f %s\n", $2, name }'
}

# tally FOLDER LOG: adds up the results below it, and shows what failed.  LOG keeps the
# output of those tests, because a later leg may run them again.
tally() {
    local file name bad unlisted p=0 f=0 s=0
    while read -r file; do
        p=$((p + $(grep -cE '^:test-result: (PASS|XFAIL)' "$file" || true)))
        mapfile -t unlisted < <(unlisted_skips "${file%.trs}.log")
        ((${#unlisted[@]} == 0)) || printf '%s\n' "${unlisted[@]}"
        s=$((s + $(grep -c '^:test-result: SKIP' "$file" || true) - ${#unlisted[@]}))
        bad=$(grep -cE '^:test-result: (FAIL|XPASS|ERROR)' "$file" || true)
        f=$((f + bad + ${#unlisted[@]}))
        name=${file#"$logs/"}
        times_of "${file%.trs}" "${name%.trs}" >>"$logs/times"
        if ((bad)); then
            echo "--- ${file#"$1/"}"
            grep -E '^:test-result: (FAIL|XPASS|ERROR)' "$file"
            explain "${file%.trs}.log"
            cat "${file%.trs}.log" >>"$2"
        fi
    done < <(results "$1")
    passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
    leg_failed=$f
    printf '%d passed, %d failed, %d skipped' "$p" "$f" "$s"
}

# leg NAME FOLDER COMMAND...: runs the command's tests.  A command that has
# none is one check itself; one that fails without a failed test is a broken
# build: one failed check, with the end of its log.  It may be skipped as in legs_of.
leg() {
    local name=$1 folder=$2 log start=$SECONDS status=0 leg_failed=0
    shift 2
    log=$logs/${name//[^A-Za-z0-9]/-}.log
    mkdir -p "$folder"
    results "$folder" | xargs -r -d '\n' rm -f
    printf '\n== %s\n' "$name"
    ("$@") >"$log" 2>&1 </dev/null || status=$?
    if [ -n "$(results "$folder")" ]; then
        tally "$folder" "$log"
    elif ((status == 0)); then
        passed=$((passed + 1))
        printf 'passed'
    elif ((status == 77)) && grep -m 1 ': skipped: ' "$log" && ! unlisted_skips "$log" | grep .; then
        skipped=$((skipped + 1)) status=0
        printf 'skipped'
    else
        printf 'failed'
    fi
    printf ', %d s\n' $((SECONDS - start))
    if ((status && !leg_failed)); then
        failed=$((failed + 1))
        echo "--- exit status $status; the end of $log:"
        tail -n 40 "$log"
    fi
}

# legs_of COMMAND...: its last line is a count like that of legs_end, which is
# added up instead of printed.  A command that fails without a failed result is
# one failed check; exit status 77 means "skipped", for the reason in a line
# "NAME: skipped: REASON".
legs_of() {
    local count='^([0-9]+) passed, ([0-9]+) failed(, ([0-9]+) skipped)?$'
    local log=$logs/${1##*/}.log status=0
    "$@" | tee "$log" | sed -uE "/$count/d" || status=${PIPESTATUS[0]}
    if ((status == 77)) && unlisted_skips "$log" | grep .; then
        failed=$((failed + 1))
    elif [[ $(tail -n 1 "$log") =~ $count ]]; then
        passed=$((passed + BASH_REMATCH[1]))
        failed=$((failed + BASH_REMATCH[2]))
        skipped=$((skipped + ${BASH_REMATCH[4]:-0}))
        ((status == 0 || status == 77 || BASH_REMATCH[2])) ||
            failed=$((failed + 1))
    else
        echo "--- exit status $status without a count of results"
        failed=$((failed + 1))
    fi
}

legs_end() {
    if [ -s "$logs/times" ]; then
        printf '\n== the slowest tests, in seconds\n'
        LC_ALL=C sort -rn -o "$logs/times" "$logs/times"
        head -n 20 "$logs/times"
    fi
    printf '\n%d s in all, logs in %s\n' "$SECONDS" "$logs"
    if ((skipped)); then
        echo "$passed passed, $failed failed, $skipped skipped"
    else
        echo "$passed passed, $failed failed"
    fi
    ((failed == 0))
}
