# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Shared by the lints.  Each rule is one TAP test; what breaks it follows as
# comments.  They look at $EBSP_SRCDIR, so that selftest.sh can show them bad
# trees.
set -euo pipefail

lint_dir=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cd "${EBSP_SRCDIR:-$lint_dir/../..}"
lint_count=0
lint_failed=0

# files PATTERN...: the project's files, sorted: those that git knows or would
# add; without git all that are not build products.
files() {
    if [ -e .git ] && command -v git >/dev/null; then
        # A file may be deleted, but not yet in the index.  The checkout may
        # belong to another user.
        git -c safe.directory="$PWD" ls-files -co --exclude-standard -- "$@" | while read -r file; do
            [ ! -f "$file" ] || printf '%s\n' "$file"
        done
    else
        local pattern match=()
        for pattern; do
            match+=(-o -path "./$pattern")
        done
        find . \( -path './build*' -o -path ./_build -o -path ./.git \
            -o -path ./runs -o -path ./autom4te.cache -o -name Makefile.in -o -name '*~' \
            -o -name aclocal.m4 -o -name 'con*.h.in' -o -name configure \) \
            -prune -o -type f \( "${match[@]:1}" \) -print | sed 's|^\./||'
    fi | LC_ALL=C sort -u
}

# scripts NAME: files whose first line names an interpreter with NAME in it.
scripts() {
    files '*' | while IFS= read -r file; do
        { IFS= read -r line <"$file" || true; } 2>/dev/null
        [[ $line != '#!'*"$1"* ]] || printf '%s\n' "$file"
    done
}

# matches ARG...: grep, where finding nothing is no failure.
matches() { grep "$@" || [ $? -eq 1 ]; }

# verdict NAME OFFENCES: passes when OFFENCES is empty.
verdict() {
    lint_count=$((lint_count + 1))
    if [ -z "$2" ]; then
        echo "ok $lint_count - $1"
    else
        echo "not ok $lint_count - $1"
        while IFS= read -r line; do
            printf '# %s\n' "$line"
        done <<<"$2"
        lint_failed=1
    fi
}

# skip NAME REASON
skip() {
    lint_count=$((lint_count + 1))
    echo "ok $lint_count - $1 # SKIP $2"
}

have() { command -v "$1" >/dev/null; }

# pinned NAME VERSION: prints the path of that release of a linter, which it may have to
# download.  Each release has opinions of its own, so all systems use the same one.
pinned() { "$lint_dir/../conda-program" "$1" "$1==$2"; }

libraries=(jansson libuv libcrypto libssl libarchive zlib libxxhash libjpeg libpng
    libwebp libpcre2-8 uchardet)

# The flags that every source file needs, for tools that look at it alone.
lint_cflags() {
    echo -D_GNU_SOURCE -DEBSP_{BIN,INCLUDE,JOB,POLICY,SCENARIO}_DIR='""'
    echo "-Isrc -Iinclude -Iplugins -Itests/unit"
    [ ! -e "${EBSP_BUILDDIR:-}/config.h" ] ||
        echo "-DHAVE_CONFIG_H -I$EBSP_BUILDDIR"
    pkg-config --cflags "${libraries[@]}"
}

# What a C file depends on, apart from its own includes.  tests/abi/plugin.c names
# the header of policies by a macro.
c_settings() {
    dpkg-query -W 'lib*-dev' 2>/dev/null || getconf GNU_LIBC_VERSION
    pkg-config --modversion "${libraries[@]}"
    cat "${EBSP_BUILDDIR:-}/config.h" include/ebsp/policy.h 2>/dev/null || true
}

# findings SETTINGS N LINTER FILE...: prints what the function LINTER says of the
# files.  It gets N at a time, on all processors.  The user's cache remembers the
# files of which it has said nothing, by a hash of all that could change this: the
# SETTINGS, the scripts of the lint, the file, and what that includes.
findings() (
    passed=${XDG_CACHE_HOME:-$HOME/.cache}/ebsp/lint todo=() clean=()
    trap '(($? == 0)) || echo "the lint has ended early"; rm -rf "$said"' EXIT
    said=$(mktemp -d) || exit # set -e has no effect inside of $(...)
    mkdir -p "$passed"
    find "$passed" -type f -mtime +30 -delete 2>/dev/null || true
    settings=$(cat - "$lint_dir"/{lint.bash,"${0##*/}"} <<<"$1 $3" | sha256sum)
    perl "$lint_dir/hashes" "$settings" "${@:4}" >"$said/hashes" || echo "hashes has failed"
    while read -r hash file; do
        [ -e "$passed/$hash" ] || todo+=("$file")
    done <"$said/hashes"
    for ((i = 0, at_once = $(nproc); i < ${#todo[@]}; i += $2)); do
        # wait -n misses a job that has ended before it, so the jobs are counted.
        jobs -pr >"$said/jobs"
        mapfile running <"$said/jobs"
        ((${#running[@]} < at_once)) || wait -n || true
        { "$3" "${todo[@]:i:$2}" || echo "exit status $?"; } &>"$said/$i.txt" &
    done
    wait
    for i in "${!todo[@]}"; do
        [ -s "$said/$((i - i % $2)).txt" ] || clean+=("${todo[i]}")
    done
    # A file that has changed meanwhile is remembered in neither version.
    perl "$lint_dir/hashes" "$settings" "${clean[@]}" | matches -Fxf "$said/hashes" |
        while read -r hash _; do : >"$passed/$hash"; done
    ((${#todo[@]} == 0)) || cat "$said"/*.txt
)

# done_linting: the plan; the exit status.
done_linting() {
    echo "1..$lint_count"
    exit "$lint_failed"
}
