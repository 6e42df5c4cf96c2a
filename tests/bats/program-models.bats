#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# ebsp run under policies that leave work in the workers' models, and mix these.
# shellcheck disable=SC2154 # run sets $stderr
load ebsp
load program

setup() { program_setup; }

# is_sound RUN: the audit finds no mini-batch twice, and none missing in a run that
# is done; the policy acts as recorded.
is_sound() {
    expect 0 chaos --check "$1"
    expect 0 replay "$1"
    stdout_has "all as recorded"
    stdout_has "$(json "$1/summary.json" .samples) samples"
}

# runs POLICY ARG...: three workers, into run/.
runs() {
    rm -rf run
    expect 0 run -r run -n 3 -p "$@"
    is_sound run
}

# bats test_tags=extra
@test "gossip of all with all is bsp, and a threshold that is always passed is none" {
    expect 0 run -r bsp -n 3 ./client optimizer=0 samples=96
    runs gossip:topology=complete ./client samples=96
    agree bsp run
    expect 0 run -r rounds -n 3 -p local:steps=2 ./client samples=96
    runs local:steps=2,threshold=1e-9 --transport tcp ./client samples=96 pad=300000
    agree rounds run
    runs local:steps=2,via=worker ./client samples=96
    agree rounds run
}

@test "under a threshold for subsets a program tells how far it is from the last mean" {
    runs local:steps=1,threshold=1e9,subset=1 ./client samples=96
    jq_true -s 'map(select(.event == "push" and .iteration > 1)) |
        any(.distance > 1.5 * .norm)' run/events.jsonl
}

# bats test_tags=slow
@test "one worker that blends all of its model into the server's takes local steps" {
    expect 0 run -r rounds -n 1 -p local:steps=3 ./client
    expect 0 run -r run -n 1 -p blend:steps=3,server=1 ./client
    agree rounds run
}

# bats test_tags=slow
@test "lr_scaling gives a step of gossip the rate of bsp" {
    runs gossip:topology=complete --lr-scaling linear ./client samples=96
    expect 0 run -r plain -n 3 -p gossip:topology=complete ./client samples=96
    jq_true -s '(.[0].test_loss | numbers) < .[1].test_loss / 10' {run,plain}/summary.json
}

# bats test_tags=slow
@test "every such policy learns with a slow worker, and keeps constants" {
    local policy
    for policy in gossip:{overlap=1,merge_from=0.8,topology=ring\,packed=0.5} adpsgd \
        blend:steps=4,{refresh=0.5,elastic=0.9} \
        local:steps=4,{cycle=0.5\,quorum=0.6,via=worker\,share=0.7} \
        local:steps=4,threshold=0.5,subset={0,1}; do
        runs "$policy" --set compress=int8 --pace 1 --slow 0:3 ./client ahead=2 epochs=4
        json_true run/summary.json '.samples == 400 and .test_loss < 15'
        [[ $(result_of run) == *" -inf 7" ]]
    done
}

# bats test_tags=extra
@test "a rest without a step does not cost the work in the worker's model" {
    local policy
    for policy in gossip:share=0 local:steps=1,threshold=1e9; do
        runs "$policy" -n 1 ./client accumulate=4 samples=36 epochs=1
        # Two steps were taken, and no model has left the run.
        json_true run/summary.json '.samples == 32'
        jq_true -s '[.[] | select(.event == "push").steps] | add == 2' run/events.jsonl
    done
}

@test "the work of programs that end by themselves reaches the checkpoint" {
    local policy
    for policy in gossip:share=0 local:steps=1,threshold=1e9; do
        runs "$policy" ./client own_batches=3 own_batches@1=10
        json_true run/summary.json '.status == "done" and .samples == 192'
        [[ $stderr != *warning* ]]
        runs "$policy" ./client own_batches=3 own_batches@1=10 tell_epochs=0
        json_true run/summary.json '.status == "done" and .samples == 192'
    done
}

@test "the evaluating program stops the run early, and another one only drops out" {
    local policy
    for policy in gossip blend:steps=2; do
        runs "$policy" ./client quit@0=3 samples=4000
        json_true run/summary.json '.status == "stopped" and .samples >= 8'
        runs "$policy" ./client quit@1=2
        json_true run/summary.json '.status == "done" and .samples == 300'
    done
}

# bats test_tags=extra
@test "programs that stop early before the evaluating one does are part of the mean" {
    start_held -n 2 -p gossip:share=0 ./client hold@0=2 quit=2 samples=4000
    wait_for run/events.jsonl '"event":"\(idle\|leave\)","rank":1'
    touch go
    ends_with 0
    jq_true -s '([.[] | select(.event == "push").samples] | add) ==
        (.[] | select(.event == "end").samples)' run/events.jsonl
    grep -qF "its worker's own model" log
    is_sound run
}

# bats test_tags=extra
@test "the model of a program that has dropped out leaves the mean" {
    start_held -n 2 -p gossip:share=0 ./client hold@0=1 quit@1=2
    wait_for run/events.jsonl '"event":"idle","rank":1'
    touch go
    ends_with 0
    grep -qF '"event":"leave","rank":1' run/events.jsonl
    json_true run/summary.json '.status == "done" and .samples == 300'
    is_sound run
}

# bats test_tags=slow
@test "NaN spoils no model, and a bad sample is left out" {
    local policy
    for policy in gossip local:steps=1,threshold=0.5; do
        runs "$policy" ./client poison=5 epochs=1
        json_true run/summary.json '.samples == 96 and .test_loss < 15'
    done
}

@test "workers are killed, cut off and added, and the rest goes on" {
    local policy
    for policy in gossip blend:steps=2,worker=0.5; do
        rm -rf run go
        start_held -n 3 -p "$policy" --max-workers 4 ./client hold@0=3 ahead=2 epochs=8
        kill -KILL "$(program_of 1)"
        cut_off 2
        ebsp ctl run add-worker local
        wait_for run/log "ready rank=1 life=1"
        wait_for run/log "ready rank=3"
        touch go
        ends_with 0
        json_true run/summary.json '.samples == 800 and .test_loss < 15'
        [[ $(result_of run) == *" -inf "* ]]
        is_sound run
    done
}

# bats test_tags=extra
@test "a worker is lost while a mix waits for its model" {
    local agent
    start_held -n 2 -p local:steps=1,threshold=1e-9 ./client hold@0=1
    wait_for run/events.jsonl '"push","rank":1,'
    agent=$(agent_of 1)
    kill -STOP "$agent"
    touch go
    wait_for run/events.jsonl '"push","rank":0,'
    kill -KILL "$agent"
    ends_with 0
    grep -qF '"without":[1]' run/events.jsonl
    is_sound run
}

@test "all replicas are lost, and the work since the checkpoint is done again" {
    start_held -n 2 -p gossip --set checkpoint_every=1 ./client samples=96 hold=20
    wait_for run/log 'rank=0 waiting for go'
    wait_for run/log 'rank=1 waiting for go'
    kill -KILL "$(agent_of 0)" "$(agent_of 1)"
    touch go
    ends_with 0
    grep -q 'the [1-9][0-9]* samples since the last evaluation or checkpoint count as not done' log
    json_true run/summary.json '.samples == 288'
    is_sound run
}

@test "a resumed run starts from the mean, also under another policy" {
    expect 0 run -r whole -n 2 -p gossip ./client samples=96 epochs=6
    expect 0 run -r run -n 2 -p gossip ./client samples=96 epochs=2
    expect 0 run --resume run ./client samples=96 epochs=4
    expect 0 run --resume run -p local:steps=1,threshold=1e-9 ./client samples=96 epochs=6
    agree whole run
    is_sound run
}

# bats test_tags=slow
@test "a target or a stop ends the run with the mean, which all programs get" {
    runs adpsgd --target-accuracy 0.4 ./client epochs=1000000
    json_true run/summary.json '.test_accuracy > 0.3'
    runs gossip:overlap=1 --pace 2 --max-seconds 0.1 ./client epochs=1000000
    [ -n "$(result_of run)" ]
    runs gossip --echo ./client
    [ "$(result_of run)" = "0 0 0 0 0 0 -inf 7" ]
}

# bats test_tags=slow
@test "chaos finds all in order after random faults" {
    local policy
    for policy in gossip adpsgd blend:steps=2 local:steps=2,{threshold=0.1,via=worker}; do
        rm -rf run
        expect 0 chaos --mtbf 0.3 --duration 3 --actions kill,cut -r run -n 4 \
            -p "$policy" --pace 20 --max-restarts 100 --set checkpoint_every=2 -- \
            ./client epochs=20 ahead=2
        stdout_has "exactly once"
        expect 0 replay run
    done
}
