#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# The weights of a policy act under every rule for the learning rate.
# shellcheck disable=SC2154 # setup sets $python and $programs
load ebsp
load python
use_quick_kernels

# The rate is so small that no run converges, which would hide a wrong one.
write_job() {
    "$python" -c 'import numpy as np
x, y = np.float32([[1, -2]] * 192), np.float32([[2.5]] * 192)
np.savez("samples.npz", x_train=x, y_train=y, x_test=x, y_test=y)'
    jq -n '{input: [2], batch: 4, workers: 3, optimizer: {lr: 0.0002, momentum: 0},
        layers: [{type: "dense", name: "a", units: 3, bias: false},
            {type: "dense", name: "b", units: 1, bias: false}, {type: "mse"}],
        data: {type: "npy", path: "samples.npz"}}' >j.json
    expect 0 train j.json -r start -n 1 --set optimizer.lr=1e-9
}

# equals_numpy mean|sum POLICY OPTION...
equals_numpy() {
    local rule
    [ -e start ] || write_job
    rm -rf runs && mkdir runs
    for rule in lr_scaling={none,sqrt,linear} global_batch=12; do
        expect 0 train j.json -r "runs/$rule" --init-from start --set "$rule" -p "${@:2}"
    done
    "$python" "$programs/weights.py" "$1" runs/* || ! echo "under $2"
}

# build_template [SED]: mine.so is the template, changed by this command.
build_template() {
    requires command -v cc
    expect 0 policy new mine
    sed "${1:-}" mine.c | cc -I"$EBSP_SRCDIR/include" -shared -fPIC -x c - -o mine.so
}

momentum=(--set optimizer.momentum=0.5)

# bats test_tags=extra
@test "stale pushes count less under the template, with and without momentum" {
    build_template
    equals_numpy mean ./mine.so
    equals_numpy mean ./mine.so:damping=10 "${momentum[@]}"
    expect 0 replay runs/global_batch=12 --policy ./mine.so:damping=10
}

@test "the weight of a COMMIT and the lr_factor of a RELEASE act, too" {
    build_template 's/COMMIT, 0, 1)/COMMIT, 0, 3)/
        s/\.weight = weight,/& .lr_factor = 0.5 * (kind == EBSP_ACTION_RELEASE),/'
    equals_numpy mean ./mine.so "${momentum[@]}"
    grep -q '"lr_factor":0.5' runs/global_batch=12/events.jsonl
}

# bats test_tags=extra
@test "the policies that weigh gradients agree with NumPy" {
    local policy
    for policy in bsp backup kasync:k=2 kasync:k=2,mode=batch elasticbsp \
        salf:deadline=60000{,",divide=all",",divide=expected"}; do
        equals_numpy mean "$policy" "${momentum[@]}"
    done
    equals_numpy sum elasticbsp:between=accumulate "${momentum[@]}"
    equals_numpy mean backup:shared=0.3 --set shared.samples=12 "${momentum[@]}"
    equals_numpy mean swarm --set pipeline.stages=2 --set pipeline.round=3 "${momentum[@]}"
}

# bats test_tags=extra
@test "so do those that choose the sizes of mini-batches" {
    local unequal=(--pace 4 --slow 0:3 "${momentum[@]}")
    equals_numpy mean balance "${unequal[@]}"
    equals_numpy mean auto "${unequal[@]}"
    equals_numpy sum elasticbsp:balance=1,between=accumulate "${unequal[@]}"
}

# bats test_tags=extra
@test "so do those that weigh local steps" {
    local policy
    for policy in fedbuff:steps=2,{k=2,period=1} local:steps=2 backup:steps=2 \
        elasticbsp:between=local blend:steps=2 subnet:steps=2,keep=1; do
        equals_numpy mean "$policy"
    done
}
