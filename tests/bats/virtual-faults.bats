#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# How well a run learns when workers are lost or late.  The answer depends on the
# order of events, which only virtual time fixes.  The live runs of faults.bats,
# cuts.bats and rogue.bats train the same jobs, and assert that they replay.
load ebsp
load jobs

# learns ACCURACY POLICIES SCENARIO: j.json exceeds the accuracy under each of the
# policies.
learns() {
    rm -rf out
    echo "$3" | jq '.name = "faults"' >scenario.json
    expect 0 bench j.json --virtual -q -o out --seeds 1 -p "$2" --scenario scenario.json
    json_true out/bench.json "(.cells | length) > 0 and all(.cells[];
        .status == \"done\" and .final_accuracy > $1 and
        .workers_lost == $(jq '.kill | length' scenario.json))"
}

@test "a run that loses a worker, or has a slow one, learns all the same" {
    local kind
    for kind in dynamic iid; do
        blobs_job j.json ".optimizer.lr = 0.02 | .assignment.type = \"$kind\""
        learns 0.95 bsp,asp,elasticbsp '{"workers": 3, "kill": [{"rank": 1, "at": 0.1}]}'
        learns 0.95 bsp,asp,elasticbsp '{"workers": 2, "slow": "0:4"}'
    done
}

@test "a run learns when most of its workers are lost early" {
    blobs_job j.json '.optimizer.lr = 0.02 | .assignment.type = "iid"'
    learns 0.9 bsp,asp,elasticbsp \
        '{"workers": 3, "kill": [{"rank": 1, "at": 0.02}, {"rank": 2, "at": 0.4}]}'
    learns 0.9 bsp,asp,elasticbsp '{"workers": 5, "slow": "1:2"}'
}

@test "bsp learns at a high rate with one of its two workers gone" {
    blobs_job j.json
    learns 0.95 bsp '{"workers": 2, "kill": [{"rank": 0, "at": 0.2}]}'
}
