#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=plain
# The scripts of bench/, without measuring anything: what takes the place of
# ebsp is a script of the test.
load ebsp

setup() {
    ebsp_setup
    requires command -v jq
    requires command -v python3
    export PYTHONDONTWRITEBYTECODE=1
    bench=$EBSP_SRCDIR/bench
    unset EBSP EBSP_DATA EBSP_TORCH_BENCH OUT
}

# instead_of_ebsp LINE...
instead_of_ebsp() {
    printf '%s\n' '#!/usr/bin/env bash' "$@" >ebsp
    chmod +x ebsp
}

# bats test_tags=extra
@test "a benchmark that fails is listed, and counts" {
    instead_of_ebsp 'exit 5'
    # These benchmarks need network namespaces: without them they are skipped.
    mkdir bin
    printf '%s\n' '#!/bin/sh' 'exit 1' >bin/unshare
    chmod +x bin/unshare
    PATH=$PWD/bin:$PATH EBSP_TORCH_PYTHON=true run --separate-stderr -- \
        "$bench/run" --quick --out figures
    [ "$status" -eq 1 ]
    [ "${stderr_lines[-1]}" = "failed: step winograd layers ddp own race sync start \
memory memory_scripts policies growth zipline codecs codecs_cached own_data" ]
    [ "$(ls figures)" = $'gossip.json\noverlap.json\nservers.json\nwire.json' ]
    for part in wire overlap servers gossip; do
        json_true "figures/$part.json" ".benchmark == \"$part\" and
            (.skipped | length > 0)"
    done
}

# bats test_tags=extra
@test "--only runs the parts that it names" {
    instead_of_ebsp 'exit 5'
    run -1 "$bench/run" --quick --only zipline,sync
    [ "${lines[-1]}" = "failed: sync zipline" ]
    run -2 "$bench/run" --only zip
}

# bats test_tags=extra
@test "every benchmark lists its options and refuses others" {
    local script options=0
    for script in "$bench"/run "$bench"/*.sh "$bench"/*.py; do
        # The others import or start these.
        [[ $script != */@(script|memory_scripts|pages).py ]] || continue
        [[ $script != */race_@(delay|heat|job|networks|routes|scenes|turns).py ]] || continue
        run "$script" --help
        [ "$status" -eq 0 ] || { echo "$script --help: $status" && return 1; }
        # shellcheck disable=SC2154 # set by run
        [[ $output == *"bench/${script##*/} ["* && $output == *--quick* ]] ||
            { echo "$script: $output" && return 1; }
        [[ $script != *.py ]] || continue # argparse does
        run "$script" --bogus
        [ "$status" -eq 2 ] || { echo "$script --bogus: $status" && return 1; }
        options=$((options + 1))
    done
    [ "$options" -eq 7 ]
    [ -z "$(ls)" ]
}

@test "the start-up benchmark ends at the first push, cold and warm" {
    # Events come in pieces; the cache of a cold run is empty.
    # shellcheck disable=SC2016 # for the script
    instead_of_ebsp 'run=${*: -1}' 'mkdir "$run"' \
        'ls "$XDG_CACHE_HOME" >>caches' 'echo --- >>caches' \
        '>"$XDG_CACHE_HOME/remembered"' \
        'printf "{\"event\":\"run\"}\n{\"event\":\"pu" >"$run/events.jsonl"' \
        'read -rt 0.05 <> <(:)' \
        'echo "sh\"}" >>"$run/events.jsonl"' \
        'exec sleep 60'
    run "$bench/start.py" --quick --json start.json
    [ "$status" -eq 0 ]
    json_true start.json '.job == "lenet5-digits" and
        all(.cold_seconds, .warm_seconds; . >= 0.05 and . < 50)'
    [ "$(cat caches)" = $'---\nremembered\n---' ]
}

@test "synchronization is compared with bare sockets and with gloo" {
    # shellcheck disable=SC2016 # for the script
    instead_of_ebsp 'jq -n "{transport: \"$8\", median_ms: 90, bound_ms: 20}"'
    mkdir bench
    printf '%s\n' '#!/bin/sh' 'jq -n "{sockets: 4, median_ms: 55}"' >bench/sockets
    printf '%s\n' '#!/bin/sh' 'jq -n "{torch: \"2.9.1\", median_ms: 60}"' >python
    chmod +x bench/sockets python

    EBSP_TORCH_PYTHON=./python "$bench/run" --quick --only sync --out .
    run -0 "$bench/tables" .
    [[ $output == *"| shared memory | 90.0 | 20.0 | 4.50 | 60.0 | 1.50 |"* ]]
    [[ $output == *"| TCP | 90.0 | 75.0 | 1.20 | 60.0 | 1.50 |"*"PyTorch 2.9."* ]]

    EBSP_TORCH_PYTHON=false "$bench/run" --quick --only sync --out .
    run -0 "$bench/tables" .
    [[ $output == *"| TCP | 90.0 | 75.0 | 1.20 | - | - |"* ]]
}

# bats test_tags=extra
@test "the race counts the samples of all ranks, through a kill" {
    # Each rank notes 10 samples for each twentieth of a second, and is replaced.
    # shellcheck disable=SC2016 # for the script
    instead_of_ebsp 'for rank in 0 1 2 3; do' \
        '(while :; do python3 "$WORKER" $rank; echo $rank >>"$LOST"; done) &' \
        'done' wait
    cat >worker.py <<'END'
import os, sys, time
open("about.json", "w").write('{"torch": "2.4.0", "parameters": 1}')
with open(f"steps-{sys.argv[1]}", "a+", buffering=1) as log:
    log.seek(0)
    lines = log.readlines()
    now = float(lines[-1].split()[0]) if lines else time.monotonic()
    while now := now + 0.05:
        time.sleep(max(0, now - time.monotonic()))
        print(now, 10, os.getpid(), file=log)
END
    WORKER=$PWD/worker.py LOST=$PWD/lost EBSP_TORCH_PYTHON=unused \
        "$bench/race.py" --scenes kills --contenders ebsp --seconds 3 \
        --json race.json
    [ "$(head -n 1 lost)" = 3 ]
    # The replacement may be up to a second behind when the race ends.
    json_true race.json '.scenes[0] | (.bound * 10 | round) == 28 and
        (.rows[0] | .rate > 600 and .rate < 801 and .peak_mb > 0)'
    "$bench/tables" . | grep '^| kills | ebsp | '
    run -1 pgrep -f "$PWD/worker.py"
}

@test "the tables of the pages in bench/ are those of their raw results" {
    local page
    for page in "$bench"/{README,internals}.md; do
        cat "$page" >page.md
        "$bench/tables" --page page.md
        diff "$page" page.md
    done
}

@test "new results replace their table, and skipped ones do not" {
    mkdir results
    jq '.cold_seconds = 12.5' "$bench/results/start.json" >results/start.json
    echo '{"benchmark": "wire", "skipped": "no root"}' >results/wire.json
    cat "$bench/internals.md" >page.md
    "$bench/tables" results --page page.md
    run -1 diff "$bench/internals.md" page.md
    [ "${#lines[@]}" -eq 4 ]
    [ "${lines[3]}" = "> | measured first | 12.50 |" ]
}

# instead_of_torch RELEASE: ./python notes its program and its questions in
# ./asked.  Its compiled steps are the faster ones.
instead_of_torch() {
    cat >python <<END
#!/bin/sh
[ "\$1" != -c ] || exit 0
echo "\$1" >'$PWD/asked'
echo 'PyTorch $1'
while read -r net mode; do
    echo "\$net \$mode" >>'$PWD/asked'
    if [ "\$mode" = eager ]; then echo 50; else echo 80; fi
done
END
    chmod +x python
    instead_of_ebsp 'echo 100 samples/s'
}

@test "a step is compared with the faster mode of the newest PyTorch" {
    local step=("$bench/step.py" --nets mlp --threads 1 --rounds 2 --step ./ebsp
        --json step.json)
    unset EBSP_TORCH_PYTHON
    export EBSP_NEWEST_PYTHON=$PWD/python

    instead_of_torch 2.16.0
    "${step[@]}"
    [ "$(grep -c 'mlp compiled' asked)" -eq 2 ]
    "$bench/tables" . | grep -Fx '| mlp (128) | 1 | 100.0 | 50.0 | 80.0 | 1.25 |'
}

@test "the opponent is the tree's, unless EBSP_TORCH_BENCH names another" {
    instead_of_torch 2.16.0
    mkdir other
    touch other/step.py
    local step=("$bench/step.py" --quick --nets mlp --step ./ebsp --json s.json)
    export EBSP_TORCH_PYTHON=$PWD/python

    "${step[@]}"
    [ "$(head -1 asked)" -ef "$bench/pytorch/step.py" ]
    json_true s.json '.rows[0].ratio == 2' # --quick does not compile

    EBSP_TORCH_BENCH=other "${step[@]}"
    [ "$(head -1 asked)" -ef other/step.py ]

    EBSP_TORCH_PYTHON=false run -0 "${step[@]}"
    [[ $output == *"false has no PyTorch, so only ebsp is measured"* ]]
    json_true s.json '.rows[0] | .medians == {ebsp: 100} and .ratio == null'
}
