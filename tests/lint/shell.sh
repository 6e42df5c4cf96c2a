#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Every script, as shellcheck sees it.
# shellcheck source=tests/lint/lint.bash
. "$(dirname "${BASH_SOURCE[0]}")/lint.bash"

# shellcheck disable=SC2317,SC2329 # findings calls it
check_scripts() { shellcheck -x -f gcc -- "$@"; }
# A test is a subshell: what `run` sets and a test changes looks lost.
# shellcheck disable=SC2317,SC2329
check_cases() { shellcheck -f gcc -e SC2030,SC2031,SC2154 -- "$@"; }

if have shellcheck; then
    settings=$(shellcheck --version && files '*.shellcheckrc' | xargs -r cat)
    mapfile -t sources < <({ files '*.sh' '*.bash' && scripts sh; } | sort -u)
    verdict "shellcheck finds nothing in scripts" \
        "$(findings "$settings" 4 check_scripts "${sources[@]}")"
    mapfile -t sources < <(files '*.bats')
    verdict "shellcheck finds nothing in BATS files" \
        "$(findings "$settings" 4 check_cases "${sources[@]}")"
else
    skip "shellcheck finds nothing" "shellcheck is not installed"
fi

# The shell goes on after a command that fails in these places, and a text that no
# source has is always absent.
mapfile -t cases < <(files '*.bats' 'tests/*.bash')
verdict "no assertion of a test is without effect" "$(
    matches -nHE -e '^ *\[ [^]]* \] && \[ [^]]* \]$' \
        -e "jq( +[^ |;'\"]+| +\"[^\"]*\"| +'[^']*')* +(-[a-z]*e[a-z]*|--exit-status)( |\$)" \
        /dev/null "${cases[@]}" |
        matches -vE '^[^ ]*: *#|^tests/lint/'
    files '*.[ch]' '*.py' '*.bats' '*.bash' quickstart 'packaging/*' 'experiments/*' |
        perl "$lint_dir/assertions" "${cases[@]}" 2>&1)"
done_linting
