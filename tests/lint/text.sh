#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Rules for every text file: licence line, white space, size, words.
# shellcheck source=tests/lint/lint.bash
. "$(dirname "${BASH_SOURCE[0]}")/lint.bash"

# Program text, whatever its language.
mapfile -t code < <(files '*.[ch]' '*.[ch]pp' '*.mk' '*.sh' '*.bash' \
    '*.bats' Makefile.am configure.ac '*.pc.in'; scripts '')
# Everything that people read; a corpus is bytes, the licence is not ours.
mapfile -t text < <(files '*' | matches -v -e '^tests/fuzz/corpus/.*/' \
    -e '^LICENSE$' | xargs -d '\n' grep -lI '')

# The first line, or the second below "#!".
verdict "the licence line comes first" "$(awk '
    FNR == 1 && /^#!/ { second[FILENAME] = 1; next }
    FNR == 1 + second[FILENAME] && !/SPDX-License-Identifier: Apache-2\.0/ {
        print FILENAME ":" FNR ": no SPDX-License-Identifier: Apache-2.0"
    }' "${code[@]}")"

verdict "no trailing white space" \
    "$(matches -nH '[[:space:]]$' "${text[@]}")"

verdict "every file ends with a newline" "$(perl -0777 -ne '
    print "$ARGV: no newline at the end\n" if /[^\n]\z/' -- "${text[@]}")"

verdict "no file above 800 lines" "$(wc -l -- "${code[@]}" |
    awk '$1 > 800 && $2 != "total" { print $2 ": " $1 " lines" }')"

verdict "no folder of src has more than 50 files directly in it" "$(
    files 'src/*' | sed 's|/[^/]*$||' | sort | uniq -c |
        awk '$1 > 50 { print $2 ": " $1 " files" }')"

# Such a comment lacks its subject, or leans on the one before it.
mapfile -t sources < <(files '*.[ch]' '*.[ch]pp')
verdict 'no comment begins with "Of" or "The same"' \
    "$(matches -nHE '/\* (Of|The same)\b' "${sources[@]}")"

# In pieces, so that this file does not contain them.
verdict "no unfinished places" \
    "$(matches -nHwE 'TO''DO|FIX''ME|X''XX' "${text[@]}")"
verdict "no paths of one machine" \
    "$(matches -nHF -e '/wo''rk/' "${text[@]}")"
verdict "only tests look beside the source" "$(
    printf '%s\n' "${text[@]}" | matches -v '^tests/' |
        xargs -d '\n' grep -nHF '../sha''red' || [ $? -eq 123 ])"

# "ledger/ledger.c" is beside the page, below src/, or in one of its wings.
verdict "the sources that HACKING.md and the wings' READMEs name exist" "$(
    files HACKING.md {src,plugins,python}'/*README.md' | while read -r page; do
        matches -oP '\x60\K\w+(/[\w-]+)+\.([ch]|py)(?=\x60)' "$page" |
            matches -v NAME | while read -r file; do
            [ -e "$file" ] || [ -e "${page%/*}/$file" ] ||
                [ -n "$(files "src/$file" "src/*/$file")" ] || echo "$page: no $file"
        done
    done)"

if have jq; then
    mapfile -t documents < <(files '*.json')
    verdict "JSON files parse" "$(
        for file in "${documents[@]}"; do
            jq empty "$file" 2>&1 | sed "s|^|$file: |"
        done)"
else
    skip "JSON files parse" "jq is not installed"
fi

verdict "scripts are executable" "$(
    scripts '' | matches -vE '\.(sh|bats)$' | while IFS= read -r file; do
        [ -x "$file" ] || echo "$file: chmod +x"
    done)"

done_linting
