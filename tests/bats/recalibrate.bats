#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# The job's key "recalibrate".
# shellcheck disable=SC2154 # few-sync.bash sets $images
load ebsp
load jobs
load virtual
load few-sync

# The running statistics forget so slowly that they never fit.
setup() {
    ebsp_setup
    job "$images | .layers[1].momentum = 1e-6 | .layers[0].bias_init = {type: \"constant\", value: 3} | .optimizer.lr = 0.05"
}

# evaluated MODEL: its test loss.
evaluated() { ebsp eval "$1" --json | jq_true .test_loss; }

@test "the result is saved and evaluated with new statistics, and replayed" {
    local plain
    plain=$(virtual test_loss gossip)
    live gossip --set recalibrate=200
    json_true run/summary.json ".test_loss < 0.5 * $plain"
    near "$(evaluated run)" "$(json run/summary.json .test_loss)"
    events_of eval "all(.loss < $plain)"
}

@test "training does not depend on it, also when a recalibrated run is resumed" {
    expect 0 train j.json -q -r run --epochs 2 --set recalibrate=100
    expect 0 train --resume run -q --epochs 4 --set recalibrate=200
    [ "$(hash_of run)" = "$(virtual params_hash bsp --set recalibrate=200)" ]
    replays
}

@test "a run with parameter servers gets the same statistics" {
    live bsp --servers 1 --set recalibrate=200
    [ "$(hash_of run)" = "$(virtual params_hash bsp --set recalibrate=200)" ]
}

@test "the best model is kept with the statistics that it was judged by" {
    expect 0 train j.json -q -r run --set recalibrate=200 --set early_stopping=1 \
        --set best_by=loss --set min_delta=100
    json_true run/summary.json '.best_model.epoch < 4'
    near "$(evaluated run)" "$(json run/summary.json .best_model.loss)"
}

@test "a network without batch normalization, and a program, refuse the key" {
    job
    expect 3 train j.json --set recalibrate=100
    stderr_has "trains no batchnorm layer"
    expect 3 run -r program --set recalibrate=100 -- true
    stderr_has "recalibrate"
}
