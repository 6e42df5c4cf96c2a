#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# .clang-format decides.  Its versions disagree in details: 14 (Debian 12) it is.
# shellcheck source=tests/lint/lint.bash
. "$(dirname "${BASH_SOURCE[0]}")/lint.bash"

rule="clang-format changes nothing"
for program in clang-format-14 clang-format ''; do
    [ -z "$program" ] || ! have "$program" || break
done
if [ -z "$program" ]; then
    skip "$rule" "clang-format is not installed"
else
    need_version "$rule" 14 "$program"
    # Old headers under tests/abi are frozen as they were.
    mapfile -t sources < <(files '*.[ch]' '*.[ch]pp' |
        matches -v '^tests/abi/.*\.h$')
    # shellcheck disable=SC2317,SC2329 # findings calls it
    compare() { "$program" --dry-run -Werror "$@"; }
    settings=$("$program" --version && files '*.clang-format' | xargs cat)
    verdict "$rule" "$(findings "$settings" 64 compare "${sources[@]}")"
fi
done_linting
