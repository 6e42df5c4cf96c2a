#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Python scripts under policies that leave work with the workers, or overlap it.
# shellcheck disable=SC2154 # setup sets $python and $programs
load ebsp
load python

# equals_network POLICY OPTION...: builtin.py learns what the built-in network does.
equals_network() {
    [ -e start ] || {
        "$python" -c 'import numpy as np
x, y = np.float32([[1, -2], [0.5, 1], [-1, 0.25]]), np.float32([[0.5], [-1.5], [2.5]])
np.savez("samples.npz", x_train=x, y_train=y, x_test=x, y_test=y)'
        jq -n '{name: "dense", input: [2], batch: 1, workers: 3, epochs: 12,
            layers: [{type: "dense", name: "fc", units: 1}, {type: "mse"}],
            data: {type: "npy", path: "samples.npz"}, assignment: {type: "iid"},
            optimizer: {lr: 0.05}, lr_scaling: "none"}' >j.json
        expect 0 train j.json -r start -n 1 --epochs 1
    }
    rm -rf network
    expect 0 train j.json -r network --init-from start -p "$@"
    passes 3 'builtin.py 12' -p "$@"
}

# counts_are TIMES: the checkpoint of arrays.py has counted each sample so often.
counts_are() {
    "$python" -c 'import ebsp, numpy as np, sys
count = np.zeros(50)
ebsp.load({"count": count}, "run")
assert (count == float(sys.argv[1])).all(), count' "$1"
}

# ends_as RUN: both workers of mixed.py have ended with the model of this run.
ends_as() {
    "$python" -c 'import ebsp, numpy as np, sys
for rank in 0, 1:
    own = dict(np.load(f"final-{rank}.npz"))
    saved = {name: np.zeros_like(array) for name, array in own.items()}
    ebsp.load(saved, sys.argv[1])
    for name in own:
        assert np.allclose(own[name], saved[name], 1e-4, 1e-6), name' "$1"
}

# bats test_tags=slow
@test "a NumPy script gossips like the built-in network" {
    equals_network gossip:topology=ring,steps=2,overlap=1
}

# bats test_tags=slow
@test "so it does with other options, and in the rounds of local" {
    equals_network gossip:topology=ring,steps=3 --set outer.momentum=0.5
    equals_network gossip:topology=complete,late=0.5
    equals_network gossip:topology=ring,packed=0.5 --set compress=fp16
    equals_network local:steps=4,cycle=0.25
    equals_network local:steps=3,via=worker
}

# bats test_tags=slow
@test "PyTorch: the scripts end with the model of the checkpoint, and keep constants" {
    needs torch
    passes 2 mixed.py -p adpsgd
    ends_as run
}

# bats test_tags=slow
@test "PyTorch: gossip of all with all is bsp, with momentum, schedule and BatchNorm" {
    needs torch
    passes 2 mixed.py -p bsp
    mv run central
    passes 2 mixed.py -p gossip:topology=complete
    ends_as central
}

# bats test_tags=slow
@test "PyTorch: buffers also survive overlaps and mixes through the server" {
    local policy
    needs torch
    for policy in gossip:overlap=1 blend:steps=2,elastic=0.9; do
        passes 2 mixed.py -p "$policy"
        ends_as run
    done
}

# bats test_tags=extra
@test "the checkpoint has all work of scripts that have not told their epochs" {
    passes 2 'arrays.py --untold' -p gossip:share=0
    stderr_has "the program has not told its epochs"
    each_sample 3
    counts_are 1.5 # the mean of two models that never mix
}

@test "a script that overlaps its local steps loses none of them, also when resumed" {
    passes 1 'arrays.py --epochs 2' -p local:steps=4,overlap=2
    jq_true -s 'any(.overlap == 2)' run/events.jsonl
    counts_are 2
    expect 0 run --resume run -- "$python" "$programs/arrays.py" --epochs 5
    counts_are 5
    each_sample 5
    expect 0 replay run
}

# bats test_tags=slow
@test "overlapping scripts that are stopped in an epoch go on with the rest" {
    bg log ebsp run -r run -n 2 -p local:steps=3,overlap=2 -- \
        "$python" "$programs/arrays.py" --pause 1 --batch 2
    wait_for run/log 'rank=1 paused'
    ebsp ctl run stop
    wait_for run/events.jsonl '"event":"end"'
    touch go
    finish $!
    json_true run/summary.json '.status == "stopped" and .samples < 150'
    expect 0 run --resume run
    json_true run/summary.json '.status == "done" and .samples == 150'
    expect 0 chaos --check run
    stdout_has "exactly once"
}
