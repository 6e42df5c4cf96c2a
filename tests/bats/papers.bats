#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# docs/papers.md: every command of its table runs, and so does every experiment.
# shellcheck disable=SC2016,SC2154 # backquotes of Markdown; setup sets $python
load ebsp
load python

page=$EBSP_SRCDIR/docs/papers.md

# systems: the rows of the table, without its head and the titles of its groups.
systems() { sed -n '/^## The systems/,/^## How/p' "$page" | grep '^| \*\*[^*]'; }

# commands: whatever is quoted in the second column, in the order of the page.
commands() { systems | cut -d'|' -f3 | grep -oP '`\K[^`]+(?=`([^`]*`[^`]*`)*[^`]*$)'; }

# commands_run FILE: runs its lines in one folder, so that a command can use what
# one before it in its row has made.  The installed jobs get few, generated data.
commands_run() {
    local command
    mkdir bin
    ln -s "$EBSP_SRCDIR"/{examples,models} .
    ln -s "$python" bin/python3
    cat >bin/ebsp <<'END'
#!/usr/bin/env bash
less=(--epochs 1 --tune off --set 'data={"type":"digits","train":1024,"test":32}')
case " $* " in
*" mlp-mnist "*) less+=(--set layers.fc1.units=16) ;;
" train "*) ;;
*) less=() ;;
esac
exec "$EBSP" "$@" "${less[@]}"
END
    chmod +x bin/ebsp
    [ -s "$1" ]
    while IFS= read -r command; do
        PATH=$PWD/bin:$PATH run bash -euo pipefail -c "$command" </dev/null
        [ "$status" -eq 0 ] || { echo "$command: $output" && return 1; }
    done <"$1"
}

@test "every system has a paper, a command, a difference and a result" {
    run grep -vP '^\| [^|]+ \| `[^|]+` \| [^|]+ \| [^|]+ \|$' <(systems)
    [ -z "$output" ]
}

@test "the links to the experiments lead to headings that exist" {
    local link
    while IFS= read -r link; do
        [[ $link != "#"* ]] || link=papers.md$link
        sed -n 's/^#\+ //p' "$EBSP_SRCDIR/docs/${link%#*}" | tr 'A-Z ' 'a-z-' |
            tr -cd 'a-z0-9_\n-' | grep -qxF "${link#*#}" ||
            { echo "no $link" && return 1; }
    done < <(grep -oP '\]\(\K[^):]*#[^)]+' "$page" | sort -u)
}

@test "the commands that need no earlier one pass a dry run" {
    systems | grep -oP '^[^`]*\| `\Kebsp train [^`&]+(?=` \|)' |
        sed 's/$/ --dry-run/' >list
    commands_run list
}

# bats test_tags=slow
@test "the commands for the built-in networks run" {
    commands | grep -v '^ebsp run ' >list
    commands_run list
}

# bats test_tags=slow
@test "the commands for programs run" {
    commands | grep '^ebsp run ' >list
    commands_run list
}

# bats test_tags=slow
@test "experiments/run papers --quick makes every table of the page, and no other" {
    shared data/mnist
    "$python" "$EBSP_SRCDIR/experiments/run" papers --quick --ebsp "$EBSP" \
        --data-dir "$EBSP_SHARED/data" >tables
    # The headings that have a table, each with the head of that table.
    heads() { awk '/^### / { h = $0 } /^\|/ && h { print h, $0; h = "" }' "$1" | sort; }
    diff <(heads "$page") <(heads tables)
}

@test "experiments/run refuses an unknown experiment, and --quick for the page" {
    run -2 "$python" "$EBSP_SRCDIR/experiments/run" papers telepathy
    stdout_has 'there is no experiment "telepathy"'
    run -2 "$python" "$EBSP_SRCDIR/experiments/run" papers --quick --page page.md
    stdout_has 'do not belong in the page'
}

@test "every experiment finds a table with its own head in its page" {
    PYTHONPATH=$EBSP_SRCDIR/experiments:$EBSP_SRCDIR/bench "$python" - <<'END'
import os, pathlib, pages, suites
docs = pathlib.Path(os.environ["EBSP_SRCDIR"], "docs")
shared = {"few-bits": "few-sync", "gossip-formulas": "gossip"}
known = suites.find()
assert known.keys() > shared.keys()
for suite, tables in known.items():
    for t in tables.values():
        text = pages.read(docs / f"{shared.get(suite, suite)}.md",
                          pages.table_under(t.heading, t.n_before))
        assert text and text.startswith(pages.table(t.head, [])), t.name
END
}
