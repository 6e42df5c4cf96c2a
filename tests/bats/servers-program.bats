#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# ebsp run with parameter servers.
# shellcheck disable=SC2154 # variables of program.bash
load ebsp
load jobs
load program

setup() { program_setup; }

# same_bits NAME ARG...: three servers give the parameters and the lead's result
# of a run without any.
same_bits() {
    expect 0 run -r "$1-0" -n 2 "${@:2}"
    expect 0 run -r "$1-3" -n 2 --servers 3 "${@:2}"
    [ "$(hash_of "$1-3")" = "$(hash_of "$1-0")" ]
    [ "$(result_of "$1-3")" = "$(result_of "$1-0")" ]
    json_true "$1-3/summary.json" 'all(.servers[]; .bytes_received > 1000)'
}

# bats test_tags=extra
@test "every optimizer of a program gives the bits that it has without them" {
    local optimizer
    for optimizer in 0 1 2 3; do
        same_bits "of$optimizer" ./client optimizer=$optimizer weigh@1=7
    done
    json_true of3-3/summary.json '.test_loss > 0'
}

# bats test_tags=extra
@test "so do clipping, compression, and local steps with an outer optimizer" {
    same_bits clip --set optimizer.clip_norm=0.5 ./client optimizer=2
    same_bits int4 --set compress=int4 --set compress_back=int4 \
        ./client pad=300000 samples=20
    same_bits outer -p local:steps=3 --set outer.momentum=0.5 ./client
}

@test "a program resumes with another number of them" {
    expect 0 run -r whole -n 2 ./client optimizer=2 epochs=4
    expect 0 run -r parts -n 2 --servers 3 ./client optimizer=2 epochs=1
    expect 0 run --resume parts --servers 2 ./client optimizer=2 epochs=4
    [ "$(hash_of parts)" = "$(hash_of whole)" ]
}

# bats test_tags=extra
@test "policies with stale, dropped and missing pushes use each mini-batch once" {
    local policy
    for policy in asp backup elasticbsp:between=local; do
        expect 0 run -r "$policy" -n 3 -p "$policy" --servers 2 --pace 1 \
            --slow 0:5 --set optimizer.clip_norm=9 ./client ahead=2 accumulate=4
        once "$policy"
        expect 0 replay "$policy"
    done
}

@test "programs that are killed, cut off or push NaN lose nothing" {
    start_held -n 4 --servers 2 ./client hold@0=4 nan@3=2 ahead=2
    cut_off 1
    kill -KILL "$(program_of 2)"
    wait_for run/log "ready rank=2 life=1"
    touch go
    ends_with 0
    json_true run/summary.json '.samples == 300'
    once run
}

@test "after a stop a program finishes its step and gets the final parameters" {
    start_held -n 2 --servers 2 ./client hold@0=5 pad=3000000
    ebsp ctl run stop
    touch go
    ends_with 0
    json_true run/summary.json '.updates == 4 and .test_accuracy > 0'
}

@test "after a killed server the run goes on from its checkpoint, with the same bits" {
    start_held -n 2 --servers 2 --set checkpoint_every=1 ./client hold@1=18
    wait_for run/events.jsonl '"event":"checkpoint"'
    kill -KILL "$(server_pid 1)"
    wait_for log 'the run goes on from run/checkpoint'
    touch go
    ends_with 0
    once run
    expect 0 run -r whole -n 2 ./client
    [ "$(hash_of run)" = "$(hash_of whole)" ]
}

@test "too many servers for the model, and --ddp, are refused" {
    expect 3 run -n 2 --servers 9 ./client
    stderr_has "can be divided among 5 at most"
    expect 3 run -n 2 --servers 2 --ddp ./client
    stderr_has 'do not work with "ddp"'
}
