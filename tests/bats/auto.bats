#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# The policy auto, and the local steps of balance, in jobs.  What auto decides
# for which speeds is tested in tests/unit/test_auto.c.
# shellcheck disable=SC2034 # virtual.bash reads $speeds
load ebsp
load jobs
load virtual
use_quick_kernels

setup() {
    ebsp_setup
    requires command -v jq
    blobs_job j.json '.workers = 4 | .optimizer.lr = 0.002'
}

@test "balance: local steps of equal workers are those of local" {
    close balance:steps=4 local:steps=4
    [ "$(virtual params_hash balance:steps=1)" = "$(virtual params_hash bsp)" ]
}

@test "balance: local steps have the learning rate of a whole round" {
    local scaled
    scaled=$(virtual test_loss balance:steps=4 --set lr_scaling=linear)
    near "$scaled" "$(virtual test_loss local:steps=4 --set optimizer.lr=0.008)"
}

@test "balance: an overlap is that of local, and loses no sample" {
    close balance:steps=4,overlap=2 local:steps=4,overlap=2
    printf '%s\n' 'worker:0 computing 3 kill' >schedule
    script_times 0+0.1 0+20 0+0.2 0+0.1
    disturb j.json --epochs 50 -p balance:steps=4,overlap=2
    json_true run/summary.json '.samples == 50 * 480'
    replays
}

@test "balance: shares fit with local steps, too" {
    speeds='all:10;0:30'
    jq_true -n "$(virtual seconds balance:steps=2) < 0.7 * $(virtual seconds local:steps=2)"
}

@test "auto is balance to the bit where the link allows it" {
    speeds='all:100;0:300'
    [ "$(virtual params_hash auto --bandwidth 10)" = \
        "$(virtual params_hash balance --bandwidth 10)" ]
}

@test "the options that leave a machine out keep the samples of an update" {
    ebsp simulate --train j.json -q --json -n 2 -p balance --speeds 10 \
        --set batch=40 --set global_batch=80 >two.json
    near "$(jq 'first(.. | .test_loss? // empty)' two.json)" \
        "$(virtual test_loss balance)"
}

@test "auto measures a slow link, says what it does, and replays" {
    blobs_job j.json '.workers = 2 | .layers[0].units = 2000 | .epochs = 1'
    script_times 5+0
    expect 0 train j.json -r run -p auto:leave_out=0,gain=3 --net 1:delay=2,rate=20mbit
    stderr_has 'ebsp: note: a full exchange takes '
    stderr_has ', so auto uses 4 bits every '
    stderr_has '(-p balance:bits=4,steps='
    stderr_has ',gain=3,leave_out=0)'
    # The emulated link is a limit: a busy machine only makes it look worse.
    events_of join '.[0] | .values > 2000 and (has("rate") | not)'
    events_of join '.[1] | .rate > 0 and .latency >= 0.002'
    events_of note 'any(.name == "plan" and .bits == 4 and .steps > 1)'
    events_of push 'any(.rank == 1 and .bytes > 0 and .transfer > 0)'
    replays
}

# bats test_tags=extra
@test "auto begins while a slow link still brings the data" {
    blobs_job j.json '.data.train = 30000 | .epochs = 1000000 | .eval_every = 0 |
        del(.workers)'
    # In the place of ssh: what follows the host runs here.
    # shellcheck disable=SC2016 # for the script
    printf '%s\n' '#!/bin/sh' 'while [ "$1" != 127.0.0.1 ]; do shift; done' \
        'shift' 'exec sh -c "$*"' >here
    chmod +x here
    bg log ebsp train j.json -r run -p auto --pace 20 --push-data \
        --ssh "$PWD/here" --hosts local,127.0.0.1 --remote-path "$EBSP" \
        --net 1:rate=2mbit
    wait_for run/events.jsonl '"event":"push","rank":1' 60
    ebsp ctl run stop
    finish $!
    [ "$status" -eq 0 ]
    events_of start '.[0].workers == 1'
    replays
}

@test "the workers of a script share memory under auto, too" {
    expect 0 run -r run -n 2 -p auto -- "$EBSP_BUILDDIR/tests/tools/shares" 5 100000
    json_true run/summary.json '.routes.hosts == 1 and .bytes_pushed < 400000'
}

@test "other policies measure no link" {
    expect 0 train j.json -r run -p balance --epochs 1 --transport tcp
    events_of join 'all(has("rate") or has("values") | not)'
}

@test "auto keeps the job's codecs" {
    blobs_job j.json '.workers = 2 | .layers[0].units = 2000 | .epochs = 1'
    script_times 5+0
    expect 0 train j.json -r run -p auto:leave_out=0 \
        --set compress=int8 --net 1:rate=20mbit
    stderr_has "so auto uses the job's codecs every "
    events_of release 'all(has("bits") | not)'
}

@test "advise tells what auto would do" {
    expect 0 advise j.json --scenario equal
    stdout_has 'no time, so auto uses exact numbers at every step, and waits for'
    blobs_job j.json '.layers[0].units = 20000'
    expect 0 advise j.json --scenario shared-100mbit --json
    json_true <(echo "$output") '.auto | .bits == 4 and .workers == 4'
    expect 0 advise j.json --scenario thin-link
    stdout_has 'without worker 0 (-p balance --set batch=27 --set global_batch=80 '
}
