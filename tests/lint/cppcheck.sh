#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# shellcheck source=tests/lint/lint.bash
. "$(dirname "${BASH_SOURCE[0]}")/lint.bash"

# Left out: uninitvar and invalidFunctionArg, for 2.10 does not see that a
# loop runs at least once and takes mmap(..., -1, 0) for a mistake
# (compilers and valgrind look for the former); and the advice against
# readdir(), safe on a stream that one thread reads, where readdir_r() is
# the deprecated one.  With -j it judges each file by itself.
# shellcheck disable=SC2317,SC2329 # findings calls it
analyze() {
    cppcheck --quiet --std=c11 --language=c \
        --enable=warning,performance,portability --inline-suppr \
        --error-exitcode=1 --library=posix --template=gcc -j 2 \
        --suppress=missingIncludeSystem --suppress=readdirCalled \
        --suppress=uninitvar --suppress=invalidFunctionArg \
        -D_GNU_SOURCE -D__x86_64__ -Isrc -Iinclude -Iplugins "$@"
}

rule="cppcheck finds nothing"
if have cppcheck; then
    need_version "$rule" 2.10 cppcheck
    mapfile -t sources < <(files 'src/*.c' 'plugins/*.c' 'tests/unit/*.c' \
        'tests/fuzz/*.c')
    verdict "$rule" "$(findings "$(cppcheck --version)" 16 analyze "${sources[@]}")"
else
    skip "$rule" "cppcheck is not installed"
fi
done_linting
