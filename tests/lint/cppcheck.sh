#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# shellcheck source=tests/lint/lint.bash
. "$(dirname "${BASH_SOURCE[0]}")/lint.bash"

cppcheck=$(pinned cppcheck 2.20.1)

# These checks are left out:
#   uninitvar, invalidFunctionArg   It does not see that a loop runs at least once, and
#                                   takes mmap(..., -1, 0) for a mistake.  The compilers
#                                   and valgrind look for the former.
#   nullPointerOutOf*               A test may crash when it gets no memory, and mmap
#                                   does not return NULL.
#   readdirCalled                   That is safe on a stream that one thread reads.
# With -j it judges each file by itself.
# shellcheck disable=SC2317,SC2329 # findings calls it
analyze() {
    "$cppcheck" --quiet --std=c23 --language=c \
        --enable=warning,performance,portability --inline-suppr \
        --error-exitcode=1 --library=posix --template=gcc -j 2 \
        --suppress={missingIncludeSystem,readdirCalled,uninitvar,invalidFunctionArg} \
        --suppress='nullPointerOutOf*' \
        -D_GNU_SOURCE -D__x86_64__ -D{PACKAGE_VERSION,JSON_INTEGER_FORMAT}='""' \
        -Isrc -Iinclude -Iplugins "$@"
}

mapfile -t sources < <(files {src,plugins,tests/unit,tests/fuzz}/'*.c')
verdict "cppcheck finds nothing" "$(findings "" 16 analyze "${sources[@]}")"
done_linting
