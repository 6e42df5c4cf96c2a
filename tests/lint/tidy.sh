#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# tidy.sh [PATTERN...]: clang-tidy, with the checks of .clang-tidy, on these C files
# or on those of the program, its plugins, tests and benchmarks.
#
# Nearly all of its time goes to the static analyzer, which follows paths through
# a function until it has seen EBSP_TIDY_NODES states.  The default here takes a
# seventh of the time of clang's own, which `make lint-deep` uses.
# shellcheck source=tests/lint/lint.bash
. "$(dirname "${BASH_SOURCE[0]}")/lint.bash"

rule="clang-tidy finds nothing"
if ! have clang-tidy; then
    skip "$rule" "clang-tidy is not installed"
    done_linting
fi
need_version "$rule" 14 clang-tidy
read -ra cflags <<<"$(lint_cflags | tr '\n' ' ')"
# tests/abi/plugin.c is compiled with the header that POLICY_H names.
cflags+=(-std=gnu11 '-DPOLICY_H="ebsp/policy.h"')
budget=(-Xclang -analyzer-config -Xclang "max-nodes=${EBSP_TIDY_NODES:-10000}")
findings=$(mktemp -d)
trap 'rm -rf "$findings"' EXIT

# A build folder remembers the inputs in which nothing was found, as empty files
# that are named by a hash.
passed=${EBSP_BUILDDIR:-$findings}/tests/lint/tidy.passed
mkdir -p "$passed"
settings=$({
    clang-tidy --version
    echo "${cflags[*]} ${budget[*]}"
    files '*.clang-tidy' | xargs cat "$lint_dir/analyzer.h"
} | sha256sum)

# hash_of FILE FLAG...: covers the settings, the file and the headers of the
# project that it includes.
hash_of() {
    local word inputs=("$1")
    for word in $(cc -MM -MG -nostdinc -w "${cflags[@]}" "$@" 2>/dev/null); do
        [ ! -f "$word" ] || inputs+=("$word")
    done
    sha256sum - "${inputs[@]}" <<<"$settings" | sha256sum | cut -c 1-64
}

# tidy FILE: prints the findings.
tidy() {
    local hash said model=(-include "$lint_dir/analyzer.h")
    # Where the functions are defined they cannot be modelled.
    [[ $1 != src/base/@(err|json/cursor).c && -e src/base/json.h ]] || model=()
    hash=$(hash_of "$1" "${model[@]}")
    [ ! -e "$passed/$hash" ] || return 0
    if said=$(clang-tidy --quiet "$1" -- "${cflags[@]}" "${budget[@]}" \
        "${model[@]}" 2>&1); then
        : >"$passed/$hash"
    else
        matches -vE '^[0-9]+ warnings? .*(generated|treated)' <<<"$said"
        echo "$1: clang-tidy has failed"
    fi
}

(($#)) || set -- {src,plugins,tests,bench}/'*.c'
n=0
while IFS= read -r file; do
    ((n++ < $(nproc))) || wait -n || true
    tidy "$file" >"$findings/$n.txt" &
done < <(files "$@")
wait
verdict "$rule" "$(cat "$findings"/*.txt)"
done_linting
