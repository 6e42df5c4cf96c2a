#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Several models on the same workers: ebsp-models(7).
load ebsp
load jobs
load join
use_quick_kernels

# a.json and b.json differ in network, data, mini-batch and epochs.
setup() {
    ebsp_setup
    blobs_job a.json '.name = "a" | .workers = 4 | .optimizer.momentum = 0'
    blobs_job b.json '.name = "b" | .layers[0].units = 40 | .data.train = 300 |
        .data.seed = 7 | .batch = 10 | .epochs = 3 | .optimizer.lr = 0.02'
    echo '{"models": ["a.json", "b.json"], "policy": "fedbuff:steps=2"}' >both.json
}

# simulate FILE JOB ARG...: a training in virtual time.
simulate() {
    ebsp simulate "${@:2}" -q --json --speeds 'all:lognormal(10,0.3);0:30' >"$1"
}

# audited: each sample of each model in run/ was used once, and it replays.
audited() {
    expect 0 chaos --check run
    stdout_has "a: 96 mini-batches, each sample of 4 epochs exactly once"
    stdout_has "b: 90 mini-batches, each sample of 3 epochs exactly once"
    replays_exactly run
}

@test "one model is fedbuff with k = workers / ratio, to the bit" {
    local options
    echo '{"models": ["a.json"]}' >one.json
    for options in steps=3 steps=1,max_age=1 steps=5,active=3; do
        simulate alone a.json -p "fedbuff:k=2,$options"
        simulate among one.json -p "fedbuff:$options"
        json_true among ".[0] | .params_hash == $(jq '.[0].params_hash' alone) and
            .seconds == $(jq '.[0].seconds' alone)"
    done
    simulate other one.json -p fedbuff:steps=5,active=3,ratio=1
    json_true other ".[0].params_hash != $(jq '.[0].params_hash' alone)"
}

@test "in virtual time each model uses its samples, and learns" {
    local policy
    # So many steps take several orders.
    for policy in steps=2 steps=2,allocate=spread steps=2,active=1 steps=5000; do
        simulate out both.json -p "fedbuff:$policy"
        json_true out '[.[0].models[] | .samples] == [1920, 900]'
    done
    simulate out both.json
    json_true out 'all(.[0].models[]; .test_accuracy > 0.9)'
}

@test "a model that reaches its target leaves its workers to the other" {
    simulate whole both.json --set models.b.epochs=20
    simulate early both.json --set models.b.epochs=20 --set eval_every=0.25 \
        --set models.a.target_accuracy=0.5
    json_true early '.[0].models | .[0].reached_target and .[0].samples < 1920 and
        .[1].samples == 6000'
    json_true early ".[0].seconds < $(jq '.[0].seconds' whole)"
}

@test "options reach all models, or the one that they name" {
    expect 0 train a.json b.json --dry-run -n 3 --epochs 2 \
        --set models.b.batch=5 --set 'models[0].optimizer.lr=0.5'
    stdout_has "20 samples per worker, 2 epochs"
    stdout_has "5 samples per worker, 2 epochs"
    stdout_has "learning rate 0.5 "
    stdout_has "learning rate 0.02 "
    [ "$(grep -c '^workers     3 \|^policy      fedbuff$' <<<"$output")" -eq 4 ]
    expect 0 train a.json a.json --dry-run
    stdout_has "job         a-2 "
}

@test "what does not go with several models is refused before the start" {
    refused() { # STATUS TEXT ARG...
        expect "$1" "${@:3}"
        stderr_has "$2"
        [ ! -e runs ]
    }
    refused 7 'cannot run a job with "models": use -p fedbuff' train both.json -p blend
    refused 7 'use ratio' train both.json -p fedbuff:k=3
    refused 7 'period does not work' train both.json -p fedbuff:period=5
    refused 3 'parameter servers hold one model' train both.json --servers 2
    refused 3 'set "repeat": true' train both.json --set models.b.assignment.type=iid
    refused 3 'such as "a"' train both.json --set models.c.epochs=1
    refused 3 'cannot be set for one model' train both.json --set models.a.workers=1
    refused 3 'expected a job with "layers"' train a.json both.json
    refused 3 'either "layers" or "models"' train a.json --set 'models=["b.json"]'
    refused 3 'only one model' train both.json --set models.a.pipeline.stages=2
    refused 3 'only one model' train both.json --set models.b.shared.samples=20
    refused 3 'use aggregate' train both.json --set faults.verify=1
    refused 3 'has several models' inspect both.json
    refused 3 'faults.verify computes' train both.json --set faults.verify=0.1
    jq '.faults.verify = 0.1' b.json >wary.json
    refused 3 'model b: faults.verify computes' train a.json wary.json
}

# bats test_tags=live
@test "a live run leaves a folder for each model, and replays to the bit" {
    expect 0 train both.json -r run -p fedbuff:steps=2,allocate=spread \
        --set models.b.compress=int8 --set models.b.compress_back=int8
    stdout_has "model b: 3 epochs"
    stderr_has "a: evaluated at epoch 4.00"
    audited
    expect 0 replay --follow run
    json_true run/summary.json '.samples == 2820 and .status == "done" and
        [.models[].name] == ["a", "b"] and (has("test_accuracy") | not)'
    expect 0 eval run/models/b --json
    [ "$(json - .test_accuracy <<<"$output")" = "$(json run/models/b/summary.json .test_accuracy)" ]
    expect 0 export run/models/a --onnx a.onnx
    expect 3 eval run
    stderr_has "run/models/NAME"
    expect 0 top run --once
    stdout_has "a: ended at epoch 4.00"
    expect 0 report run --text --csv csv
    [ "$(tail -n +2 csv/runs.csv | wc -l)" -eq 2 ]
    expect 0 trace run -o trace.json
}

# bats test_tags=live
@test "a resumed run uses each sample of each model once" {
    hold 6
    bg log ebsp train both.json -r run
    run=$!
    wait_for run/events.jsonl '"event":"commit".*"task":1' 60
    expect 0 ctl run checkpoint
    stdout_has run/models
    status_has '[.models[] | [.name, .epochs]] == [["a", 4], ["b", 3]]'
    expect 0 ctl run status
    stdout_has "model       b: training, epoch "
    ebsp ctl run stop
    finish "$run"
    json_true run/summary.json 'all(.models[]; .status == "stopped")'
    release
    expect 0 train --resume run -n 3
    audited
    expect 2 train --resume run
    stderr_has "all models have done their epochs"
}

# bats test_tags=live
@test "a model that has reached its target stays as it is" {
    local hash
    expect 0 train both.json -r run --set models.a.epochs=100000 \
        --set models.a.target_accuracy=0.5
    json_true run/summary.json '[.models[].status] == ["stopped", "done"]'
    hash=$(hash_of run/models/a)
    expect 0 train --resume run --set models.b.epochs=4
    [ "$(hash_of run/models/a)" = "$hash" ]
    json_true run/models/b/summary.json '.samples == 1200'
    expect 0 chaos --check run
    replays_exactly run
}

# bats test_tags=live
@test "a model that diverges is named, and no worker is blamed" {
    expect 9 train both.json -r run --set models.b.layers.loss.type=mse \
        --set models.b.optimizer.lr=1e6
    stderr_has "model b: diverged"
    json_true run/summary.json '.workers_lost == 0'
}

# bats test_tags=live
@test "each model takes the median of its own pushes, and one is recalibrated" {
    jq '.layers |= .[:1] + [{type: "batchnorm"}] + .[1:] | .recalibrate = 3' a.json >bn.json
    ebsp train bn.json b.json -q -r run -n 6 -p fedbuff:ratio=1 \
        --set aggregate.type=median --set 'emulate.lie=0:flip(10)'
    jq -s . run/events.jsonl >all
    json_true all '[.[] | select(.suspicion) | .task] | unique == [0, 1]'
    json_true all '[.[] | select(.recalibrated) | .task] == [0]'
    audited
}

# bats test_tags=live,slow
@test "workers and the coordinator are killed, and no sample is lost" {
    cat >schedule <<'END'
worker:1 computing 5 kill
coordinator checkpointing 3 kill
worker:2 pushing 3 cut
END
    expect 0 chaos both.json -r run --schedule schedule --replay -- --pace 20 \
        --set checkpoint_every=1
    audited
}

# bats test_tags=live,slow
@test "a joiner is sent the data of each model" {
    invite train both.json -n 1
    joiner j invitation
    finish "$run"
    [ "$status" -eq 0 ]
    audited
}

# bats test_tags=live,slow
@test "large models of different sizes travel in pieces, and begin from trained ones" {
    expect 0 train b.json -r first --set layers.fc1.units=30000
    expect 0 train both.json -r run --set models.a.layers.fc1.units=50000 \
        --set models.b.layers.fc1.units=30000 --set models.b.init_from=first \
        --set optimizer.lr=0.001
    rm -r first
    audited
}

# bats test_tags=live,extra
@test "quick orders for one model do not set the time limit for another" {
    # Five orders for a, and then one for b that takes far longer.
    expect 0 train both.json -r run -n 1 -p fedbuff:steps=24 --set models.a.epochs=5 \
        --set models.b.epochs=1 --set models.b.data.train=240 \
        --set 'models.b.layers[0].units=20000' --net all:rate=10mbit \
        --set faults.min_iteration=0.1 --on-worker-loss abort
    expect 3 train a.json --init-from run --dry-run
    stderr_has "this run has several models"
}
