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
if ! have clang-tidy-22; then
    skip "$rule" "clang-tidy-22 is not installed"
    done_linting
fi
read -ra cflags <<<"$(lint_cflags | tr '\n' ' ')"
# tests/abi/plugin.c is compiled with the header that POLICY_H names.
cflags+=(-std=gnu23 '-DPOLICY_H="ebsp/policy.h"')
budget=(-Xclang -analyzer-config -Xclang "max-nodes=${EBSP_TIDY_NODES:-10000}")
settings=$(clang-tidy-22 --version && c_settings && echo "${budget[*]}" &&
    files src/base/{err,json}.h | xargs perl "$lint_dir/hashes" '' &&
    files '*.clang-tidy' | xargs cat "$lint_dir/analyzer.h")

# shellcheck disable=SC2317,SC2329 # findings calls it
tidy() {
    local text model=(-include "$lint_dir/analyzer.h")
    # Where the functions are defined they cannot be modelled.
    [[ $1 != src/base/@(err|json/cursor).c && -e src/base/json.h ]] || model=()
    text=$(clang-tidy-22 --quiet "$1" -- "${cflags[@]}" "${budget[@]}" \
        "${model[@]}" 2>&1) && return
    matches -vE '^[0-9]+ warnings? .*(generated|treated)' <<<"$text"
    echo "$1: clang-tidy has failed"
}

(($#)) || set -- {src,plugins,tests,bench}/'*.c'
mapfile -t sources < <(files "$@")
verdict "$rule" "$(findings "$settings" 1 tidy "${sources[@]}")"
done_linting
