#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# docs/papers.md: every command of its table runs and learns, and every experiment runs.
# shellcheck disable=SC2016,SC2154 # backquotes of Markdown; setup sets $python
load ebsp
load python

page=$EBSP_SRCDIR/docs/papers.md

# systems: the rows of the table, without its head and the titles of its groups.
systems() { sed -n '/^## The systems/,/^## How/p' "$page" | grep '^| \*\*[^*]'; }

# commands [K/N]: whatever is quoted in the second column, in the order of the page;
# of every Nth row only, from the Kth on.
commands() {
    systems | split -n "r/${1:-1/1}" | cut -d'|' -f3 |
        grep -oP '`\K[^`]+(?=`([^`]*`[^`]*`)*[^`]*$)'
}

# commands_run FILE [WRAPPER]: runs its lines in one folder, so that a command can
# use what one before it in its row has made, and collects their output in the file
# "printed".  The function WRAPPER prints the script that takes the place of ebsp.
commands_run() {
    local command
    mkdir bin
    ln -s "$EBSP_SRCDIR"/{examples,models} .
    ln -s "$python" bin/python3
    "${2:-with_few_data}" >bin/ebsp
    chmod +x bin/ebsp
    [ -s "$1" ]
    while IFS= read -r command; do
        PATH=$PWD/bin:$PATH run bash -euo pipefail -c "$command" </dev/null
        [ "$status" -eq 0 ] || { echo "$command: $output" && return 1; }
        echo "$output" >>printed
    done <"$1"
}

# The installed jobs get few, generated data.
with_few_data() {
    cat <<'END'
#!/usr/bin/env bash
less=(--epochs 1 --tune off --set 'data={"type":"digits","train":1024,"test":32}')
case " $* " in
*" mlp-mnist "*) less+=(--set layers.fc1.units=16) ;;
" train "*) ;;
*) less=() ;;
esac
exec "$EBSP" "$@" "${less[@]}"
END
}

# Fails unless every model reaches 80 % on MNIST.  It trains in virtual time, where
# no accuracy depends on the machine's speed.  Two epochs on a sixth of the images
# are enough for most commands; the others get all that the page prints.
with_demand_to_learn() {
    cat <<'END'
#!/usr/bin/env bash
set -euo pipefail
data=(--data-dir "$EBSP_SHARED/data")
part=(--epochs 2 --set data.limit_train=10240 --set data.limit_test=1000)
[[ " $* " != *" -r "* ]] || exec "$EBSP" "$@" "${data[@]}" "${part[@]}" # a teacher
shift
jobs=() options=() speeds='all:lognormal(15,0.3)'
while [[ $1 != -* ]]; do jobs+=("$1") && shift; done
while (($#)); do
    case $1 in
    --slow) speeds+=";${2%:*}:lognormal($((15 * ${2#*:})),0.3)" ;;
    *) options+=("$1" "$2") ;;
    esac
    shift 2
done
if ((${#jobs[@]} > 1)); then
    jq -n '{workers: 4, models: $ARGS.positional}' --args "${jobs[@]}" >models.json
    jobs=(models.json)
fi
learns() {
    "$EBSP" simulate "${jobs[0]}" "${options[@]}" "${data[@]}" --speeds "$speeds" \
        --set eval_every=0 --quiet --json "$@" >result.json || exit
    jq -c '[.[0] | (.models // [.])[].test_accuracy]' result.json | tee reached.json
    [ "$(jq 'min >= 0.8' reached.json)" = true ]
}
learns "${part[@]}" || learns
END
}

# is_printed NAME CONDITION: a program has printed "NAME: x", and awk finds the
# condition true of x.
is_printed() {
    sed -n "s/.*$1: //p" printed | awk "{ x = \$1 + 0; n += $2 } END { exit n != 1 }" ||
        { grep "$1" printed && return 1; }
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

# bats test_tags=extra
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

# networks_learn K/N: all rows together would take too long for one case.
networks_learn() {
    shared data/mnist
    requires command -v jq
    commands "$1" | grep -v '^ebsp run ' >list
    commands_run list with_demand_to_learn
}

# bats test_tags=slow
@test "the first third of the commands for networks learns" { networks_learn 1/3; }
# bats test_tags=slow
@test "the second third learns" { networks_learn 2/3; }
# bats test_tags=slow
@test "the last third learns" { networks_learn 3/3; }

# bats test_tags=slow
@test "the commands for programs learn" {
    commands | grep '^ebsp run ' >list
    commands_run list
    [ "$(wc -l <list)" -eq 5 ] # a further program needs its demand below
    is_printed 'training error' 'x < 1e-6'
    is_printed steps 'x > 0' # own_rates.py fails unless it converges
    is_printed 'mean accuracy' 'x > 0.5'
    is_printed 'expected reward' 'x > 0.55'
    is_printed 'mean error' 'x < 0.1'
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
