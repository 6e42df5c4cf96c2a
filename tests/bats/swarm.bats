#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Networks in stages, from end to end.  tests/unit/test_stages.c has the cuts, and
# the equality with bsp under losses at any moment.
# shellcheck disable=SC2016 # jq has variables of its own
load ebsp
load jobs
load virtual
load ../tools/rogue
use_quick_kernels

# j.json has three stages and rounds of four mini-batches; whole.json is the job
# for bsp that must give the same.
setup() {
    ebsp_setup
    blobs_job whole.json '.workers = 4 | .epochs = 2 | .layers[2:2] = [
        {type: "dropout", rate: 0.1}, {type: "dense", name: "inner", units: 16, bias: false},
        {type: "batchnorm"}, {type: "relu", name: "relu2"}] |
        .optimizer = {type: "adam", lr: 0.01}'
    jq '.policy = "swarm" | .pipeline = {stages: ["dropout1", "fc2"], round: 4}' \
        whole.json >j.json
}

loss_of() { json "$1/summary.json" .test_loss; }

# loss_of_bsp [ARG...]: in virtual time.
loss_of_bsp() {
    ebsp simulate --train whole.json -q --json --speeds 1 "$@" | jq_true '.[0].test_loss'
}

# gpt FILE UNITS BLOCKS: a language model with a last layer of its own.
gpt() {
    export XDG_CACHE_HOME=$PWD/cache
    printf 'a stage holds a part of the network. %.0s' {1..40} >text.txt
    jq --argjson units "$2" --argjson blocks "$3" '.input = [8] |
        (.. | objects | select(has("units")).units) |= . / 128 * $units |
        .layers[1].repeat = $blocks | .layers[1].layers += [{type: "dropout", rate: 0.1}] |
        .layers[3] = {type: "dense", name: "head", units: "classes"} |
        .data = {type: "text", path: "text.txt", windows: 24} | .epochs = 1 |
        .optimizer = {lr: 0.02} | del(.schedule, .["$schema"]) | .workers = 3' \
        "$EBSP_SRCDIR/models/gpt-small.json" >"$1"
}

@test "inspect shows the stages" {
    expect 0 inspect j.json --set pipeline.compress=bf16
    [[ $output =~ 2\ +[0-9]+\ B\ +[0-9]+%\ +640\ B\ +fc2\ to\ loss ]]
    expect 0 inspect j.json --json
    jq_true '.stages | map(.first) == ["fc1", "dropout1", "fc2"] and
        map(.value_bytes) == [0, 1280, 1280] and
        (map(.share) | add - 1 | fabs) < 1e-9' <<<"$output"
}

@test "what does not go with stages is refused before the start" {
    expect 7 train j.json -r run -p bsp
    stderr_has 'cannot run a job with "pipeline": use -p swarm'
    expect 7 train whole.json -r run -p swarm
    stderr_has 'needs a job with "pipeline"'
    expect 3 train j.json -r run --servers 2
    expect 3 advise j.json
    expect 3 train j.json -r run --set aggregate.type=median
    stderr_has 'does not go with "pipeline"'
    expect 3 run -r run --set pipeline.stages=2 -p swarm -- true
    [ ! -e run ]
}

@test "a live run gives the model of bsp, and replays to the bit" {
    expect 0 train j.json -r run -n 4 --slow 0:3
    near "$(loss_of run)" "$(loss_of_bsp)"
    replays_exactly run
    expect 0 chaos --check run --replay
    stdout_has "48 mini-batches, each sample of 2 epochs exactly once"
    expect 0 report run --csv csv
    [ "$(awk -F, 'NR > 1 { n += $10 } END { print n }' csv/pushes.csv)" -eq $((3 * 960)) ]
    expect 3 simulate --trace run -p bsp
    stderr_has "no times of whole steps"
    # the audit notices a stage that has missed a mini-batch
    sed -i '0,/"event":"add"/{/"event":"add"/d}' run/events.jsonl
    expect 1 chaos --check run
    stderr_has "not added once for each of 3 stages"
}

# bats test_tags=extra
@test "a language model in stages is that of bsp" {
    gpt whole.json 16 2
    jq '.pipeline = {stages: 4, round: 3}' whole.json >j.json
    near "$(speeds='all:1;0:5' virtual test_loss swarm)" "$(loss_of_bsp)"
}

@test "compressed values cost their bytes, and replay" {
    local exact
    exact=$(virtual bytes_pushed swarm)
    # 48 mini-batches of 320 numbers cross two cuts twice: 1280 bytes, or 328
    [ $((exact - $(virtual bytes_pushed swarm --set pipeline.compress=int8))) \
        -eq $((48 * 4 * (1280 - 328))) ]
    expect 0 train j.json -r run -q -n 2 --set pipeline.compress=int8
    replays_exactly run
}

@test "wiring by speed and moves each save time" {
    jq '.workers = 9 | .pipeline.round = 24 | .epochs = 10' j.json >new
    mv new j.json
    # shellcheck disable=SC2034 # virtual reads it
    speeds='all:1;6-8:8'
    jq_true -n --argjson idle "$(virtual seconds swarm:wiring=idle,gain=0)" \
        --argjson fixed "$(virtual seconds swarm:gain=0)" \
        --argjson moved "$(virtual seconds swarm)" \
        '$idle, $fixed, $moved, $idle > 1.02 * $fixed and $fixed > 1.1 * $moved'
}

@test "a run is resumed with other cuts, and with bsp" {
    expect 0 train j.json -r run -q -n 3 --epochs 1
    expect 0 train --resume run -q --epochs 2 --set pipeline.stages=2
    expect 0 train --resume run -q --epochs 3 --set pipeline=null -p bsp -n 4
    near "$(loss_of run)" "$(loss_of_bsp --epochs 3)"
    expect 0 chaos --check run --replay
}

# release_victims: frees the workers that were hit, and succeeds when all are back.
release_victims() {
    local rank
    for rank in 0 1 2; do
        ! grep -qsE "worker $rank, computing: (kill|cut)" log || release "$rank"
    done
    has_had 0 ready 2 && has_had 1 ready 2 && has_had 2 ready 2
}

# bats test_tags=heavy
@test "workers and the coordinator are killed, and the model stays that of bsp" {
    printf '%s\n' 'worker:0 computing 3 kill' 'worker:1 computing 9 cut' \
        'worker:2 computing 14 kill' 'coordinator committing 8 kill' >schedule
    hold 3 0
    hold 9 1
    hold 14 2
    # The workers have 23 orders for each of the 24 updates, so the run cannot end
    # while each has had at most 170.
    hold 70
    start_chaos --replay j.json -n 3 --epochs 4 --set checkpoint_every=0.5
    while_running release_victims || { cat log && return 1; }
    hold 170
    while_running are_faults_over || { cat log && return 1; }
    release
    finish_chaos
    [ "$(grep -cE '^ok +(faults|samples|replay) ' <<<"$output")" -eq 3 ]
    near "$(loss_of run)" "$(loss_of_bsp --epochs 4)"
}

# bats test_tags=heavy
@test "bad answers and answers of a wrong size do not reach the model" {
    cp j.json job.json
    rogue_train 'nan-norm,n=3,every=5 short,n=1 pieces:well,n=1' --on-worker-loss drop
    [ "$status" -eq 0 ]
    stderr_has "worker 1 (127.0.0.2): push 3 rejected"
    lost 2 'an answer of .* bytes, expected'
    lost 3 'a piece, expected none'
    near "$(loss_of run)" "$(loss_of_bsp)"
    replays_exactly run
}

@test "liars are caught in any stage, and leave no trace in the model" {
    local lie honest
    honest=$(loss_of_bsp)
    for lie in '0:flip(1)' '1:noise(1,0.2)' 2:labels; do
        run ! near "$(virtual test_loss swarm --set "emulate.lie=$lie")" "$honest"
        near "$(virtual test_loss swarm --set "emulate.lie=$lie" --set faults.verify=1)" \
            "$honest"
    done
    # A worker that always lies in the only round: what it has got through before
    # it is caught is undone, too.
    near "$(virtual test_loss swarm --set emulate.lie=1:flip\(1\) --set faults.verify=0.2 \
        --set pipeline.round=48)" "$(loss_of_bsp -n 48)"
}

@test "a live run catches a liar, repeats the round, and replays" {
    expect 0 train j.json -r run -q --set 'emulate.lie=1:flip(1)' --set faults.verify=1
    json_true run/summary.json '.workers_caught == 1'
    expect 0 chaos --check run --replay
    replays_exactly run
    near "$(loss_of run)" "$(loss_of_bsp)"
}

@test "a training that diverges blames no worker" {
    expect 9 train j.json -r run -n 3 --set optimizer.lr=1e6 --set optimizer.type=sgd \
        --set 'layers.loss={"type":"mse"}'
    stderr_has diverged
    has_no_event '"then":"remove"'
}

# The blocks have 38 million parameters, 150 MB.  A worker needs that twice for
# the whole network, and a third of it three times for a stage.
# bats test_tags=slow,heavy
@test "a GPT that is too large for one worker trains in three stages" {
    gpt j.json 512 12
    cat >limited <<'END'
#!/bin/bash
# Stands for ssh to a machine with $LIMIT_KB of address space for each process.
while [ "$1" != -- ]; do shift; done
ulimit -v "$LIMIT_KB"
MALLOC_ARENA_MAX=1 exec sh -c "${*:3}"
END
    chmod +x limited
    local small=(--hosts 127.0.0.2:3 --ssh "$PWD/limited" --remote-path "$EBSP"
        --servers 0 --on-worker-loss abort)
    export LIMIT_KB=$((360 * 1024))
    run_ebsp train j.json -r whole "${small[@]}"
    [ "$status" -ne 0 ]
    stderr_has "out of memory"
    expect 0 train j.json -r run "${small[@]}" -p swarm \
        --set 'pipeline={"stages":3,"round":3}'
    cp j.json whole.json
    near "$(loss_of run)" "$(loss_of_bsp)"
}

# bats test_tags=extra
@test "quick passes do not set the time limit for a sum on a slow link" {
    expect 0 train j.json -r run -n 1 --epochs 1 --set batch=96 \
        --set pipeline.stages=1 --set pipeline.round=5 --set 'layers[0].units=1000' \
        --net all:rate=1mbit --set faults.min_iteration=0.1 --on-worker-loss abort
}

@test "a round that changes what is learned gets a note" {
    local plan=(train --dry-run -p swarm --set pipeline.stages=2)
    expect 0 "${plan[@]}" whole.json
    stderr_has "an update has 32 mini-batches with 640 samples"
    jq 'del(.batch) | .global_batch = 64' whole.json >global.json
    expect 0 "${plan[@]}" global.json
    stderr_has "batch normalization gets only 2 of the 64 samples"
    for job in whole.json global.json; do
        expect 0 "${plan[@]}" "$job" --set pipeline.round=8
        [[ $stderr != *pipeline.round* ]]
    done
}

# bats test_tags=extra
@test "workers leave a tiny stage, although latency makes them seem slow" {
    seconds_of() {
        ebsp simulate --train gpt.json -q --json -n 6 --speeds 100 --latency 2 -p "$1" \
            --set 'pipeline={"stages": ["h.0.ln_1"], "round": 12}' --epochs 6 |
            jq_true '.[0].seconds'
    }
    gpt gpt.json 16 1
    jq_true -n "$(seconds_of swarm) < 0.85 * $(seconds_of swarm:gain=0)"
}
