#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# .clang-format decides.
# shellcheck source=tests/lint/lint.bash
. "$(dirname "${BASH_SOURCE[0]}")/lint.bash"

clang_format=$(pinned clang-format 14.0.6)
# shellcheck disable=SC2317,SC2329 # findings calls it
compare() { "$clang_format" --dry-run -Werror "$@"; }

# Old headers under tests/abi are frozen as they were.
mapfile -t sources < <(files '*.[ch]' '*.[ch]pp' | matches -v '^tests/abi/.*\.h$')
settings=$(files '*.clang-format' | xargs cat)
verdict "clang-format changes nothing" "$(findings "$settings" 64 compare "${sources[@]}")"
done_linting
