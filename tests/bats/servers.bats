#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Parameter servers: processes that hold the parameters, a range each.
load ebsp
load jobs
load ../tools/stand-in-ssh
load ../tools/rogue # applied_once

# A network whose ranges travel in many pieces.
wide_job() {
    blobs_job "$1" '.layers[0].units = 40000 | .data.train = 120 |
        .batch = 10 | .epochs = 2 | .eval_every = 0'
}

has_other_server() { [ "$(server_pid 1)" != "$1" ]; }
worker_pid() {
    jq -r --argjson rank "$1" \
        'select(.event == "hello" and .rank == $rank) | .pid' \
        run/events.jsonl | tail -n 1
}

# bats test_tags=extra
@test "however many there are, the bits are those of one process" {
    blobs_job job.json
    expect 0 train job.json -r none -q
    for k in 1 2 3; do
        expect 0 train job.json -r "of$k" -q --servers "$k"
        [ "$(hash_of "of$k")" = "$(hash_of none)" ]
        json_true "of$k/summary.json" "(.servers | length) == $k and
            ([.servers[].share] | add) > 0.999 and .test_accuracy > 0.9 and
            all(.servers[]; .bytes_received > 1000 and .bytes_sent > 1000)"
    done
    json_true none/summary.json '.servers == null'
    expect 0 train job.json -r asp -n 1 -p asp -q
    expect 0 train job.json -r asp2 -n 1 -p asp -q --servers 2 --tls always
    [ "$(hash_of asp)" = "$(hash_of asp2)" ]
}

# same_bits NAME OPTION...: with three servers as without any.
same_bits() {
    expect 0 train job.json -r "$1-0" -q "${@:2}"
    expect 0 train job.json -r "$1-3" -q "${@:2}" --servers 3
    [ "$(hash_of "$1-3")" = "$(hash_of "$1-0")" ]
}

# bats test_tags=extra
@test "clipping, an outer optimizer and codecs with blocks keep these bits" {
    blobs_job job.json '.layers[0].units = 300 | .epochs = 1 |
        .layers |= .[:1] + [{"type": "batchnorm", "name": "bn"}] + .[1:]'
    same_bits clip --set optimizer.clip_norm=0.1 --set optimizer.clip_value=0.05
    same_bits outer -p local:steps=3 --set outer.momentum=0.5
    same_bits int8 --set compress=int8
    same_bits int4 --set compress=int4 -p local:steps=2
    json_true int4-3/summary.json '.bytes_pushed < .bytes_pulled / 2'
    same_bits back --set compress_back=int4
    json_true back-3/summary.json '.bytes_pulled < .bytes_pushed / 2'
    same_bits chosen -n 1 -p "$EBSP_BUILDDIR/tests/tools/precisions.so"
}

# bats test_tags=extra
@test "other codecs work by range, and a replay knows the ranges" {
    local codec
    blobs_job job.json '.epochs = 1 | .optimizer.clip_norm = 0.1'
    for codec in topk:0.1 randomk:0.3 sign; do
        expect 0 train job.json -r "$codec" -q -p asp --servers 3 \
            --set "compress=$codec" --set "compress_back=$codec"
        replays_exactly "$codec"
    done
    expect 0 train --resume sign -q --servers 2 --epochs 2
    replays_exactly sign
}

@test "a checkpoint has the state of the outer optimizer" {
    blobs_job job.json '.epochs = 2 | .policy = "local:steps=3" |
        .optimizer.momentum = 0 | .outer = {"type": "adam", "lr": 0.01}'
    expect 0 train job.json -r whole -q
    expect 0 train job.json -r cut -q --servers 3 --epochs 1
    expect 0 train --resume cut -q --servers 2 --epochs 2
    [ "$(hash_of whole)" = "$(hash_of cut)" ]
}

@test "checkpoints do not depend on them: a run resumes with another number" {
    blobs_job job.json '.checkpoint_every = 1 | .checkpoint_keep = 10 |
        .optimizer = {"type": "adam", "lr": 0.01}'
    expect 0 train job.json -r whole -q
    expect 0 train job.json -r cut -q --servers 3
    [ "$(hash_of whole)" = "$(hash_of cut)" ]
    keep=$(find cut -name 'checkpoint-*' | sort | head -n 1)
    find cut -maxdepth 1 -name 'checkpoint-*' ! -path "$keep" -exec rm -r {} +
    expect 0 train --resume cut -q --servers 2
    [ "$(hash_of whole)" = "$(hash_of cut)" ]
    json_true cut/summary.json '.resumed and (.servers | length) == 2'
}

@test "a server that cannot start has lost no parameters" {
    make_ssh
    blobs_job job.json
    run_ebsp train job.json -r run -n 1 --hosts local,127.0.0.2 --servers 2 \
        --ssh "$PWD/ssh" --remote-path "$PWD/absent" --on-worker-loss abort
    [ "$status" -eq 3 ]
    stderr_has "parameter server 1"
    [[ $stderr != *'is gone'* ]]
    expect 0 report --text run
    [[ $output == *$'\n  | '* ]]
}

@test "under abort a killed server ends the run, which reports the cause" {
    blobs_job job.json '.epochs = 1000000 | .checkpoint_every = 1'
    bg log ebsp train job.json -r run --servers 2 --pace 5 --on-worker-loss abort
    train=$!
    wait_for run/events.jsonl '"event":"checkpoint"'
    kill -KILL "$(server_pid 1)"
    finish "$train"
    [ "$status" -eq 5 ]
    grep -q "a part of the parameters is gone: parameter server 1 .*killed by signal 9 (Killed)" log
    grep -q "to go on: ebsp train --resume run" log
    # the next loss finds the checkpoint that this one has left
    before=$(server_pid 1)
    bg log ebsp train --resume run --servers 2 --set checkpoint_every=0
    train=$!
    within 30 has_other_server "$before"
    kill -KILL "$(server_pid 1)"
    finish "$train"
    [ "$status" -eq 5 ]
    grep -q "to go on: ebsp train --resume run" log
}

@test "a worker that is killed between pieces is replaced" {
    hold 2
    wide_job job.json
    bg log ebsp train job.json -r run --servers 2 --epochs 2
    train=$!
    held 1
    kill -KILL "$(worker_pid 1)"
    wait_for run/events.jsonl '"event":"ready","rank":1,"life":1'
    release
    finish "$train"
    [ "$status" -eq 0 ]
    applied_once 240
    json_true run/summary.json '.workers_lost == 1 and .status == "done"'
}

@test "compressed parameters replay after a worker is killed or cut off" {
    blobs_job job.json '.workers = 3 | .compress_back = "int4"'
    printf '%s\n' 'worker:0 computing 3 kill' 'worker:1 computing 6 cut' >schedule
    disturb job.json -p asp --servers 2
    replays_exactly run
}

@test "options that do not work with them are refused" {
    blobs_job job.json
    expect 3 train job.json -r run -q --servers 2 --net all:delay=1
    stderr_has 'parameter servers do not work with "emulate.net"'
    expect 3 train job.json -r run -q --servers 64
    stderr_has "can be divided among 13 at most"
    expect 3 train job.json -r run -q --servers few
    stderr_has 'servers: expected'
    expect 0 train job.json --dry-run -v --servers 3
    stdout_has "server 2    local                 320 B   38.46%"
}

@test "other hosts have one each, unless that is not worth it" {
    blobs_job job.json
    hosts=(--dry-run -v --hosts "127.0.0.2:2,127.0.0.3:2")
    expect 0 train job.json "${hosts[@]}"
    stdout_has "servers     none"
    expect 0 train job.json "${hosts[@]}" --servers hosts
    stdout_has "servers     2"
    wide_job job.json
    expect 0 train job.json "${hosts[@]}" --set compress=int8
    stdout_has "server 1    127.0.0.3          960.6 kB   50.03%"
    expect 0 train job.json "${hosts[@]}" --net all:delay=1
    stdout_has 'servers     none: "emulate.net" needs all of a worker'
    run_ebsp train job.json "${hosts[@]:2}" --net all:delay=1 \
        --ssh false -r run
    stderr_has 'note: parameter servers: none: "emulate.net" needs all'
    expect 0 train job.json "${hosts[@]}" --net all:delay=1 --servers 0
    stdout_has "servers     none: the coordinator holds the parameters"
    expect 0 train job.json --dry-run -v
    stdout_has "servers     none"
}
