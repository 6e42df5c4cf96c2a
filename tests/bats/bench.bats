#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# ebsp bench: what tests/unit/test_experiment.c cannot see.
load ebsp
load jobs
load ../tools/stand-in-ssh
use_quick_kernels

setup() {
    ebsp_setup
    requires command -v jq
    scenarios=$EBSP_SRCDIR/scenarios
}

# bench ARG...: in virtual time, of two policies and two seeds.
bench() {
    expect 0 bench j.json -p bsp,asp --seeds 2 --virtual -o out \
        --scenario "$scenarios/one-3x-slow.json" "$@"
}

@test "the scenarios that come with ebsp are scenarios of their names" {
    blobs_job j.json '.epochs = 1'
    local file args=()
    for file in "$scenarios"/*.json; do
        args+=(--scenario "$file")
        [ "$(json "$file" .name)" = "$(basename "$file" .json)" ]
        json_true "$file" '.description | length > 20'
    done
    [ ${#args[@]} -eq 22 ]
    expect 0 bench j.json --seeds 1 --virtual -o out -q "${args[@]}"
    json_true out/bench.json '[.cells[].status] | unique == ["done"]'
    json_true out/bench.json '.cells | map(select(.scenario == "node-lost")) |
        .[0].workers_lost == 1 and .[0].samples == 480'
}

@test "a rate below one sample per second keeps its digits" {
    blobs_job j.json '.epochs = 1'
    expect 0 bench j.json -p bsp --seeds 1 --virtual -o out --pace 1000000
    stdout_has ' 0.040 '
    expect 0 report --text out
    stdout_has ' 0.040 '
    expect 0 simulate j.json --speeds 1000000
    stdout_has ' 0.040 '
}

@test "a decentralized cell has its bytes and own models, live and virtual" {
    blobs_job j.json '.epochs = 2 | .eval_workers = 2'
    for how in --virtual --quiet; do
        expect 0 bench j.json -p gossip --seeds 1 "$how" -o "out$how"
        json_true "out$how/bench.json" '.groups[0].bytes.mean == (.cells[0] |
            .bytes_pushed + .bytes_pulled + .bytes_exchanged)'
        json_true "out$how/bench.json" '.cells[0] | .bytes_exchanged > 0 and
            (.curve[-1] | .samples == 960) and
            all(.curve[]; .distance >= 0 and (.own | length) == 2)'
    done
}

@test "bsp waits for a worker that is three times slower, asp does not" {
    blobs_job j.json
    bench --target-accuracy 0.9 -j 1
    stdout_has "against bsp, pairs of the same seed"
    stderr_has "4/4 one-3x-slow asp seed 2: accuracy"
    # 300 ms for 4 * 20 samples; 3 * 10 + 10/3 mini-batches a second
    json_true out/bench.json '.groups[0].samples_per_second.mean |
        . > 250 and . < 270'
    json_true out/bench.json '.groups[0].waiting_share.mean | . > 0.45 and . < 0.52'
    json_true out/bench.json '.groups[1].against.samples_per_second |
        .mean > 2 and .low > 1 and .verdict == "better" and .pairs == 2'
    json_true out/bench.json '.groups[1].against.speedup.pairs == 2'
    [ "$(wc -l <out/bench.csv)" -eq 5 ]
    [ "$(sed -n 's/,done,.*//p' out/bench.csv | tail -1)" = '"one-3x-slow","job","asp",2' ]
}

@test "a scenario says how much of an iteration's time is fixed" {
    blobs_job j.json '.epochs = 5'
    echo '{"name": "none", "workers": 2, "slow": "0:3", "fixed": 0}' >none.json
    echo '{"name": "most", "workers": 2, "slow": "0:3", "fixed": 0.9}' >most.json
    expect 0 bench j.json -p bsp,balance:leave_out=0 --seeds 1 --virtual \
        -o out -q --scenario none.json,most.json
    # rounds of 300 ms become 150, or no less than 270
    json_true out/bench.json '.cells | map(.seconds) |
        .[0] == .[2] and .[1] < 0.6 * .[0] and .[3] > 0.85 * .[0]'
}

@test "links and losses take the calculated virtual time" {
    blobs_job j.json '.epochs = 5'
    # 100 ms, and 20 ms there and back: 4 * 20 samples in 140 ms
    echo '{"name": "far", "workers": 4, "net": "0:delay=20"}' >far.json
    # 4 workers for the first half of 120 mini-batches, then 3
    echo '{"name": "lost", "workers": 4, "pace": 50,
        "kill": [{"rank": 1, "at": 0.5}]}' >lost.json
    # 41472 bits at 1 Mbit/s twice, of which the rank has its own
    echo '{"name": "thin", "workers": 4, "net": "2:rate=1mbit", "bytes": 5184}' >thin.json
    expect 0 bench j.json --seeds 1 --virtual -o out -q --scenario far.json \
        --scenario lost.json --scenario thin.json
    json_true out/bench.json '.cells[0].samples_per_second - 80 / 0.14 | fabs < 0.01'
    json_true out/bench.json '.cells[1].seconds - (15 + 20) * 0.05 | fabs < 1e-6'
    json_true out/bench.json '.cells[2].samples_per_second -
        80 / (0.1 + 2 * 0.041472) | fabs < 0.01'
    echo '{"name": "bad", "net": "0:loss=1"}' >bad.json
    expect 3 bench j.json --virtual -o out2 -q --scenario bad.json
    stderr_has "what is lost is not known in virtual time"
    [ ! -e out2 ]
}

@test "an interrupted bench continues, can grow, and refuses other settings" {
    blobs_job j.json '.epochs = 1'
    bench
    cp out/bench.json before.json
    # as after an interruption: a cell is missing, another is half written
    rm out/cells/one-3x-slow,job,asp,2.json out/bench.json
    bench
    stderr_has "4 cells, 3 of them are there"
    stderr_has "1/1 one-3x-slow asp seed 2"
    cmp out/bench.json before.json
    # another target needs no training; a third seed does
    bench --target-accuracy 0.5 -q
    json_true out/bench.json '.target_accuracy == 0.5 and (.cells | length == 4)'
    bench --seeds 3
    stderr_has "6 cells, 4 of them are there"
    expect 2 bench j.json -p bsp --virtual -o out --set optimizer.lr=0.2
    stderr_has "out was made with other settings: the job's optimizer.lr was 0.1, is 0.2"
    expect 2 bench j.json -p bsp -o out
    stderr_has 'mode was "virtual", is "live"'
    expect 2 bench j.json -p bsp --virtual -o out -n 3
    stderr_has "workers was not given, is 3"
    rm out/settings.json
    expect 2 bench j.json -p bsp,asp --seeds 2 --virtual -o out \
        --scenario "$scenarios/one-3x-slow.json" --set optimizer.lr=0.2
    stderr_has "bsp,1.json is of other settings"
}

@test "runs at the same time have the results of runs one after the other" {
    blobs_job j.json '.epochs = 1'
    bench -j 1 -q
    mv out/bench.json before.json
    rm -r out
    bench -j 3
    stderr_has "4/4 one-3x-slow "
    cmp out/bench.json before.json
    expect 2 bench j.json -j 2 -o out2
    stderr_has "--jobs is for --virtual"
}

@test "a cell that cannot be read is made again, a folder of others is left alone" {
    blobs_job j.json '.epochs = 1'
    bench
    cp out/bench.json before.json
    echo '{"settings": ' >out/cells/one-3x-slow,job,asp,2.json
    bench
    stderr_has "warning: 1 cell cannot be read and will be made again: "
    stderr_has "4 cells, 3 of them are there"
    cmp out/bench.json before.json
    mkdir mine
    touch mine/thesis.tex
    expect 2 bench j.json --virtual -o mine
    stderr_has 'mine: the folder has "thesis.tex" in it and is of no bench'
    [ "$(ls mine)" = thesis.tex ]
}

@test "conventions differ where updates are not rounds of all workers" {
    blobs_job j.json '.epochs = 2 | .eval_every = 0.5 | .schedule = {"type": "step",
        "milestones": [1], "gamma": 0}'
    bench --convention samples,updates --seeds 1 -q
    json_true out/bench.json '.conventions == ["samples", "updates"] and
        (.groups | length == 4)'
    # With a learning rate of 0 the loss stays constant: from the end of the
    # first epoch on, except for asp and the updates of 4 workers, where it
    # takes another quarter.
    json_true out/bench.json '[.cells[] | [.policy, .convention,
        (.curve | map(.loss) | .[0] == .[-1])]] == [
            ["bsp", "samples", false], ["asp", "samples", false],
            ["bsp", "updates", false], ["asp", "updates", true]]'
    json_true out/bench.json '[.cells[].curve | .[1].loss == .[3].loss] | all'
}

@test "mistakes are reported before any training" {
    blobs_job j.json
    expect 2 bench j.json -p bsp,bsp --virtual
    stderr_has 'policy "bsp" is there twice'
    expect 2 bench j.json -p bsp --baseline asp --virtual
    stderr_has "--baseline asp: it is not among the policies"
    expect 3 bench j.json --scenario nowhere --virtual
    stderr_has 'scenario "nowhere": no such file'
    expect 2 bench j.json --convention sample --virtual
    stderr_has "expected job, samples or updates"
    expect 3 bench j.json --scenario "$scenarios/node-lost.json" -n 3 --virtual
    stderr_has "kill[0].rank: no worker 3 among 3"
    echo '{"name": "twice", "kill": [{"rank": 0, "at": 0.1}, {"rank": 0, "at": 0.2}]}' >twice.json
    expect 3 bench j.json --scenario twice.json --virtual -n 3
    stderr_has "kill[1].rank: worker 0 is killed in kill[0] already"
    [ ! -e bench-blobs ]
}

# bats test_tags=heavy,live,extra
@test "a failed cell is no measurement" {
    blobs_job j.json '.epochs = 100000 | .eval_every = 1 |
        .faults = {"on_worker_loss": "drop", "min_workers": 2}'
    bg log ebsp bench j.json -p bsp,asp --seeds 2 --pace 20 -o out --target-accuracy 0.5
    # Each run fails when it has an accuracy that could enter the means.
    for cell in {bsp,asp},{1,2}; do
        ln -sfn "out/runs/plain,job,$cell" run
        wait_for run/events.jsonl '"event":"eval"' 60
        kill -KILL "$(pid_of 1)"
    done
    finish $!
    [ "$status" -eq 1 ]
    json_true out/bench.json '[.cells[] | .status == "failed" and (.curve | length > 0)] | all'
    json_true out/bench.json '[.groups[] | .failed == 2 and .best_accuracy.mean == null and
        .target_seconds.mean == null] | all'
    json_true out/bench.json '.groups[1].against.speedup | .pairs == 0 and .verdict == "unknown"'
}

@test "only scenarios set what is emulated, and nothing ends a run early" {
    blobs_job j.json '.epochs = 1 | .emulate = {"slow": "0:3", "pace": 20}'
    expect 0 bench j.json -p bsp --seeds 1 --virtual -o out
    stderr_has "what j.json emulates itself is left out"
    json_true out/bench.json '.cells[0].waiting_share < 0.01'
    expect 0 bench j.json -p bsp --seeds 1 -o live
    json_true "live/runs/plain,job,bsp,1/job.json" '.emulate.slow == null'
    expect 2 bench j.json -p bsp --virtual -o out2 --set max_seconds=1
    stderr_has "max_seconds: a bench trains to the end"
    [ ! -e out2 ]
}

# bats test_tags=extra
@test "a policy of one's own that was compiled again is another one" {
    blobs_job j.json '.epochs = 1'
    cp "$(ebsp policy list --json | jq -r '.[] | select(.name == "asp").path')" own.so
    expect 0 bench j.json -p ./own.so --seeds 1 --virtual -o out
    expect 0 bench j.json -p ./own.so --seeds 1 --virtual -o out
    stderr_has "1 cell, 1 of them are there"
    echo >>own.so
    expect 2 bench j.json -p ./own.so --seeds 1 --virtual -o out
    stderr_has "out was made with other settings"
}

@test "the name of a job does not lead out of the folder" {
    blobs_job j.json '.epochs = 1 | .name = "/../../a b"'
    mkdir -p deep/er
    cp j.json deep/er
    cd deep/er
    expect 0 bench j.json -p asp --seeds 1 --virtual -q
    [ -e bench-_.._.._a_b/bench.json ]
    [ "$(find ../.. -name bench.json | wc -l)" -eq 1 ]
}

# bats test_tags=heavy
@test "a live cell stopped by ebsp ctl counts as failed" {
    blobs_job j.json
    hold 2
    bg log ebsp bench j.json -p asp --seeds 1 -o out
    held 0
    expect 0 ctl "out/runs/plain,job,asp,1" stop
    finish $!
    [ "$status" -eq 1 ]
    json_true out/bench.json '.cells[0] | .status == "failed" and
        .failure == "stopped by ebsp ctl, before the end" and .final_accuracy == null'
}

# bats test_tags=heavy,live
@test "live cells are runs, and one that is killed in the middle is made again" {
    blobs_job j.json '.epochs = 2'
    hold 2
    args=(j.json -p "bsp,asp" --seeds 1 --pace 20 -o out)
    bg log ebsp bench "${args[@]}"
    held 0
    kill -KILL $!
    ended $!
    release
    expect 0 bench "${args[@]}"
    json_true out/bench.json '[.cells[].status] == ["done", "done"]'
    json_true out/bench.json '.cells[0] | .samples == 960 and .seconds > 0.4 and
        (.curve | length == 2) and .run == "runs/plain,job,bsp,1"'
    json_true "out/runs/plain,job,asp,1/summary.json" '.policy == "asp"'
}

# bats test_tags=heavy,live,extra
@test "in a live run the worker of a scenario is killed and not replaced" {
    # long after the kill: the test kills from outside and needs time
    blobs_job j.json '.epochs = 40'
    cat >lost.json <<'EOF_SCENARIO'
{"name": "lost", "workers": 3, "pace": 20, "kill": [{"rank": 1, "at": 0.2}]}
EOF_SCENARIO
    expect 0 bench j.json -p asp --seeds 1 --scenario lost.json -o out
    json_true out/bench.json '.cells[0] | .status == "done" and
        .workers_lost == 1 and .samples == 19200'
}

@test "the column of policies is as wide as the longest" {
    blobs_job j.json '.epochs = 1'
    expect 0 bench j.json --virtual --seeds 1 -o out \
        -p bsp,gossip:topology=ring,steps=2,overlap=1
    [ "$(grep -A2 '^  policy' <<<"$output" | awk '{print length}' | uniq | wc -l)" = 1 ]
    expect 0 report out --text
    stdout_has "steps=2,overlap=1 "
}

@test "tables show own accuracy and consensus distance where cells have them" {
    blobs_job j.json '.epochs = 1 | .workers = 4 | .eval_workers = 4'
    expect 0 bench j.json --virtual --seeds 1 -o out -p bsp,gossip
    stdout_has "own %"
    own=$(printf %.2f "$(jq '.cells[1].curve[-1].own_accuracy * 100' out/bench.json)")
    distance=$(printf %.3g "$(jq '.cells[1].curve[-1].distance' out/bench.json)")
    grep -E "gossip .* $own +$distance\$" <<<"$output"
    grep -E 'bsp .* - +-$' <<<"$output"
    expect 0 report out --text
    grep -E "gossip .* $own +$distance\$" <<<"$output"
    expect 0 report out -o -
    stdout_has "own accuracy"
    stdout_has "<td>$distance</td>"
    expect 0 bench j.json --virtual --seeds 1 -o central -p bsp
    [[ $output$(ebsp report central --text)$(ebsp report central -o -) != *distance* ]]
}

@test "live cells run on --hosts, with the options that reach them" {
    make_ssh
    blobs_job j.json
    expect 0 bench j.json --seeds 1 -o out --hosts local:2,127.0.0.2 \
        --ssh "$PWD/ssh" --remote-path "$EBSP" --insecure
    json_true out/runs/*/summary.json '.workers == 3'
    grep -q '"alias":"127.0.0.2"' out/runs/*/events.jsonl
    expect 2 bench j.json --virtual --hosts local:2
    stderr_has '--hosts is for live runs'
}

@test "a loss has a target and a verdict" {
    line_job j.json
    # asp makes four times as many updates, at the same rate.
    set -- bench j.json --virtual -n 4 -p bsp,asp --convention updates -q -o out
    expect 0 "$@"
    [[ $output =~ \;\ final\ loss\ -0\.[0-9]+\ \(.*\)\ better ]]
    expect 0 "$@" --target-loss 0.5 --baseline asp
    stdout_has 'target loss 0.5'
    json_true out/bench.json '.groups[0] | .reached == 3 and
        ([.against.speedup, .against.final_loss] | all(.verdict == "worse"))'
    # shellcheck disable=SC2016 # a variable of jq
    json_true out/bench.json '.cells[0] | .target_seconds as $t |
        .curve | all((.loss <= 0.5) == (.seconds >= $t))'
    expect 0 report out -o page.html
    grep -q 'Time to the target loss' page.html
    run ! grep -i accuracy page.html
    expect 0 "$@" --target-accuracy 0.5
    stdout_has 'data without classes need --target-loss'
    expect 0 "$@" --target-loss 1e-20
    stdout_has '3 never reached it'
    expect 2 "$@" --target-loss 0.5 --target 0.5
    stderr_has 'either --target-accuracy or --target-loss'
}

# bats test_tags=extra
@test "cells in which weights were cancelled are named" {
    blobs_job j.json
    set -- bench j.json --virtual -p asp -o out
    expect 0 "$@" --seeds 1
    sed -i 's/"weights_act": *true,//' out/cells/*
    expect 0 "$@" --seeds 2
    expect 0 "$@" --seeds 3
    stderr_has 'an earlier ebsp has made 1 of the cells'
}
