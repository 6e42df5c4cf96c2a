#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Policies with few synchronizations: what must be equal, live runs, faults.
# shellcheck disable=SC2034 # virtual.bash reads $speeds
# shellcheck disable=SC2154 # few-sync.bash sets $images
# shellcheck disable=SC2016 # jq has variables of its own
load ebsp
load jobs
load virtual
load few-sync
load ../tools/rogue
use_quick_kernels

@test "local: one step in a round is bsp, also with momentum" {
    job
    close bsp local:steps=1
    close bsp local:steps=6,from=1
    run ! close bsp local:steps=6,state=fresh
}

@test "local: a limit is as many steps, and the default outer is none" {
    local hash
    job
    hash=$(virtual params_hash local:steps=3)
    [ "$(virtual params_hash local:limit=30)" = "$hash" ]
    [ "$(virtual params_hash local:epochs=0.5)" = "$hash" ]
    [ "$(virtual params_hash local:steps=3 --set outer.type=sgd)" = "$hash" ]
    [ "$(virtual params_hash local:steps=3 --set outer.lr=0.9)" != "$hash" ]
}

@test "local: members take turns, rounds grow on a plateau, all share the last" {
    job
    live local:steps=2,share=0.5
    events_of release '[range(0; length; 4) as $i | .[$i:$i + 4] | map(.rank) | sort] |
        unique == [[0, 1, 2, 3]]'
    live local:steps=1,plateau=1
    events_of commit 'map(.samples / 80)[:5] == [1, 1, 2, 4, 8]'
    live local:steps=10
    events_of release 'map(.steps)[-4:] == [4, 4, 4, 4]'
}

# bats test_tags=extra
@test "local: a live run has the bits of virtual time, by every transport" {
    local hash how
    job '.assignment.type = "iid" | .outer = {momentum: 0.5, scaled: true}'
    hash=$(virtual params_hash local:steps=7,cycle=0.25)
    for how in auto tcp; do
        live local:steps=7,cycle=0.25 --transport $how
        [ "$(hash_of run)" = "$hash" ]
    done
    events_of release '(map(.lr_factor // 1) | min) == 0.25'
    live local:steps=50,cycle=0.25 --transport tcp --set compress=int8
    events_of release 'any(.steps == 0)'
    live local:steps=7,cycle=0.25,quorum=0.5
}

# bats test_tags=extra
@test "local: an overlap has the same bits everywhere, and hides the link" {
    local policy=local:steps=4,overlap=2 hash how link=(--latency 10)
    job '.compress = "int4" | .compress_back = "int4" | .layers[1:1] = [{"type": "batchnorm"}]'
    hash=$(virtual params_hash $policy)
    [ "$hash" != "$(virtual params_hash local:steps=4)" ]
    for how in --transport=auto --net=all:delay=5; do
        live $policy $how --pace 2
        [ "$(hash_of run)" = "$hash" ]
    done
    json_true run/summary.json '.link_share > 0 and .link_share < 1'
    expect 0 report run --text
    stdout_has "pushing and pulling took"
    jq_true -n "$(virtual seconds $policy "${link[@]}") <
        0.85 * $(virtual seconds local:steps=4 "${link[@]}")"
    job '.workers = 1' # its mean is its own model, so nothing comes late
    close local:steps=4 $policy
    job
    survives $policy,quorum=0.7
}

# bats test_tags=extra
@test "local: a last round of one member moves the model by that member's share" {
    local policy=local:steps=24,quorum=0.75 # one round takes all samples
    job
    live "$policy"
    events_of commit 'map(.pushes) == [3, 1] and (.[1].weight / .[0].weight - 1 | fabs) < 1e-9'
    live "$policy,via=worker"
    events_of add 'map(.weight) == [1, 1, 1, 1 / 3]'
    # Worker 0 does most of its shard alone: only the end of that counts less.
    live local:steps=1,quorum=0.75,weight=equal --set assignment.type=iid --pace 5 --slow 0:20
    events_of commit 'map(select(.pushes == 1).weight) | first == 1 and last == 1 / 3'
}

@test "local: a limit ends the orders of a live run" {
    job
    live local:limit=5 --pace 2 --slow 0:3
    events_of push 'all(.steps <= if .rank == 0 then 1 else 3 end)'
}

@test "fedbuff: is asp with one step, and one update old among equals" {
    job '.optimizer.momentum = 0'
    speeds='all:10;0:23' close asp fedbuff:k=1,steps=1,age=0
    speeds='all:10;0:23' run ! close asp fedbuff:k=1,steps=1
    [ "$(virtual max_staleness fedbuff:k=4,steps=2)" -eq 1 ]
    live fedbuff:k=3,steps=4,active=3
    live fedbuff:steps=4,period=2,count=2,choose=norm
    events_of commit 'all(.pushes <= 2)'
}

@test "fedbuff: the last two samples of a run are no whole update" {
    job '.workers = 1 | .data.train = 482 | .epochs = 1'
    expect 0 train j.json -q -r run -p fedbuff:steps=4,period=1
    events_of commit '.[-1].samples == 2 and all(.weight * 80 - 1 | fabs < 1e-6)'
}

@test "local: a threshold that is always passed is none" {
    job '.outer.momentum = 0.5'
    close local:steps=3 local:steps=3,threshold=1e-12
    live local:steps=3,threshold=1e6
    events_of commit 'length == 1'
}

# bats test_tags=extra
@test "blend: alone it is local, and elastic moves both sides equally" {
    job
    close local blend:server=1 -n 1
    run ! close local blend -n 1
    live blend:steps=4,elastic=0.9
    events_of mix 'all(.edges | map(select(.[0] != .[1])[2]) | .[0] == .[1])'
    # also at the end, when the others are out of work
    events_of mix 'all(.edges[0][2] == 0.9 / 4)'
    expect 1 replay run -p blend:steps=4,elastic=0.8
    stderr_has 'mixes by other edges'
    job '.layers[0].units = 12000 | .optimizer.lr = 1e-5' # travels in pieces
    live blend:steps=14,refresh=0.3,worker=0.5 --transport tcp
    expect 7 train j.json -q -p blend --servers 2
    stderr_has 'parameter servers (--servers) cannot do'
}

@test "kasync: all of the norms is bsp, less does not wait" {
    local speeds='all:10;0:23'
    job
    close bsp kasync:norm=1
    [ "$(virtual max_staleness kasync:norm=0.5)" -eq 1 ]
}

# bats test_tags=extra
@test "fedbuff: stale pushes do not spoil batch normalization" {
    local how
    job "$images | .workers = 8 | .epochs = 20"
    jq_true -n "$(virtual test_accuracy fedbuff:k=1,steps=12,age=0) > 0.9"
    for how in --servers=2 --set=compress=int8; do
        rm -rf run
        expect 0 train j.json -r run -p fedbuff:k=1,steps=12 --epochs 4 "$how"
        replays
    done
}

@test "salf: divide=all counts a dropped push as zero, and its samples not at all" {
    local rule loss halved speeds='all:10;1:1000' policy=salf:deadline=20
    job '.workers = 2'
    loss=$(virtual test_loss $policy,divide=all)
    halved=$(virtual test_loss $policy --set optimizer.lr=0.001)
    # Only the last of the 96 rounds has no dropped push.
    jq_true -n "$loss / $halved - 1 | fabs < 0.005"
    for rule in lr_scaling={sqrt,linear} global_batch=20; do
        near "$loss" "$(virtual test_loss $policy,divide=all --set "$rule")"
    done
}

# bats test_tags=extra
@test "salf: a deadline that all meet is bsp; else the last layers count" {
    job '.lr_scaling = "linear"'
    close bsp salf
    close bsp salf:divide=all
    speeds='all:10;0:13' run ! close bsp salf
    live salf:deadline=1 --pace 1 --slow 0:1000
    events_of push 'any(.begin == 1)'
    job "$images | .optimizer.clip_norm = 1"
    live salf:deadline=1e-6 --transport tcp
    events_of push 'all(.begin > 0 and .begin < 1)'
    live salf:deadline=1e-6,divide=all
}

@test "salf: single slow or fast rounds do not choose the deadline" {
    job
    local rest
    rest=$(printf ',10%.0s' {1..200})
    speeds="all:steps(70,2,10,10,50$rest);0:30"
    [ "$(virtual params_hash salf)" = "$(speeds='all:10;0:30' virtual params_hash salf)" ]
    speeds='all:10;0:10.5' close bsp salf
    live salf
    events_of release 'any(has("limit"))'
    events_of release 'all(.version >= 5 or (has("limit") | not))'
}

# bats test_tags=extra
@test "subnet: one part is local; more parts send less" {
    local whole
    job "$images"
    close local:steps=6 subnet:steps=6,parts=1
    live subnet:steps=6,parts=1 --transport tcp
    whole=$(json run/summary.json '.bytes_pushed + .bytes_pulled')
    live subnet:steps=6 --transport tcp
    json_true run/summary.json ".bytes_pushed + .bytes_pulled < $whole / 3"
    [ "$(hash_of run)" = "$(virtual params_hash subnet:steps=6)" ]
    live subnet:steps=5,keep=0.7
    job '.layers |= .[:2] + [{type: "add", input: ["fc1", "relu1"]}] + .[2:]'
    expect 3 train j.json -q -p subnet
    stderr_has 'belong together'
}

@test "the work that a worker carries is done again when its push is rejected" {
    local spec
    blobs_job job.json '.optimizer.lr = 0.002 | .assignment.type = "iid"'
    # in the middle of a round, its delta, an order without steps, before a mix
    for spec in 2/local:steps=8,cycle=0.5 8/local:steps=8,cycle=0.5 \
        2/local:steps=400,cycle=0.5 2/blend:refresh=0.5; do
        echo "$spec"
        rogue_train "nan-norm,n=${spec%/*}" -q -p "${spec#*/}" --pace 1
        json_true run/summary.json '.samples == 1920 and .workers_lost == 0'
        events_of retry 'length == 1'
        replays
    done
}

@test "the steps before a rejected report of a distance are done again" {
    blobs_job job.json '.optimizer.lr = 0.002 | .assignment.type = "iid"'
    # Worker 0 is held back, because the round ends with its last mini-batch.
    hold 1 0
    # shellcheck disable=SC2154 # rogue.bash sets it
    bg log ebsp train job.json -q -r run -p local:threshold=1e6 \
        --hosts local,127.0.0.2 --ssh "$rogue_program nan-norm,n=2"
    pid=$!
    wait_for run/events.jsonl '"reject","rank":1'
    release
    finish "$pid" 60
    json_true run/summary.json '.samples == 1920 and .workers_lost == 0'
    events_of retry 'length == 1'
    replays
}

@test "a worker that gives a mix a model that is not finite is lost" {
    blobs_job job.json '.optimizer.lr = 0.002 | .assignment.type = "iid"'
    # Its first report ends the round, so its second order asks for the model.
    rogue_train nan-norm,n=2 -q -p local:threshold=1e-12 --pace 1
    lost 1 'its model is not finite'
    json_true run/summary.json '.samples == 1920 and .workers_lost == 1'
    replays
}

# Begins a run whose first mix waits for worker 0, which is stopped.
stall_mix() {
    job '.workers = 3'
    hold 1 2
    bg log ebsp train j.json -q -r run -p local:steps=2,threshold=1e-12 \
        --set faults.min_silence=60 --set faults.max_silence=60
    pid=$!
    wait_for run/events.jsonl '"add","rank":0'
    wait_for run/events.jsonl '"add","rank":1'
    kill -STOP "$(pid_of 0)"
    release
    wait_for run/events.jsonl '"add","rank":2'
}

@test "a mix goes on without the workers that are lost while it waits" {
    stall_mix
    kill -KILL "$(pid_of 1)"
    wait_for run/events.jsonl '"lost","rank":1'
    kill -KILL "$(pid_of 0)"
    finish "$pid" 60
    json_true run/summary.json '.status == "done" and .samples == 1920'
    events_of mix '.[0].without == [0, 1]'
    events_of commit '.[0] | .weight == 3 and .samples == 40'
    replays
}

@test "a run that is stopped while a mix waits is resumed and replayed" {
    stall_mix
    bg stop ebsp ctl run stop
    wait_for run/events.jsonl '"event":"end"'
    kill -CONT "$(pid_of 0)" || true
    finish "$pid" 60
    expect 0 train --resume run -q --slow 2:1
    json_true run/summary.json '.samples == 1920'
    replays
}

# bats test_tags=extra
@test "a resumed run has the state of outer, and of repeated shards" {
    job '.outer = {type: "adam", lr: 0.01} |
        .assignment = {type: "dirichlet", repeat: true}'
    live local:steps=3
    events_of release 'any(.epoch >= 4)'
    expect 0 train --resume run -q --epochs 5
    json_true run/summary.json '.samples == 2400'
    replays
    expect 3 train --resume run -q --epochs 2
    stderr_has '2400 samples are done'
    job '.outer = {type: "adam", lr: 0.01}'
    expect 0 train j.json -q -r parts -p local:steps=3,state=fresh --epochs 2
    expect 0 train --resume parts -q --epochs 4
    [ "$(hash_of parts)" = "$(virtual params_hash local:steps=3,state=fresh)" ]
}

@test "parameter servers do rounds, and refuse what they cannot do" {
    job
    live local:steps=3 --servers 2
    expect 7 train j.json -q -p local:cycle=0.5 --servers 2
    stderr_has 'use --servers 0'
    live local:steps=3 --servers 2 --set outer.lr=0.5
}

# bats test_tags=extra
@test "programs make local steps" {
    local spec client=$EBSP_BUILDDIR/tests/tools/client
    for spec in local:epochs=0.3,from=0.3,state=fresh local:{limit=1,cycle=0.5} fedbuff:k=2,steps=3; do
        rm -rf run
        expect 0 run -r run -n 2 -p "$spec" --set outer.momentum=0.3 "$client" epochs=4
        json_true run/summary.json '.samples == 400'
        expect 0 replay run
        stdout_has 'all as recorded'
    done
}

@test "an option that has no effect gets a warning" {
    job
    expect 0 train j.json -q -r run -p fedbuff:count=2
    stderr_has "warning: count has no effect without period"
    expect 0 simulate -n 2 --speeds 10 -p fedbuff:period=5,choose=norm
    stderr_has "warning: choose has no effect without count"
    expect 0 simulate -n 2 --speeds 10 -p blend:steps=1,refresh=0.5
    stderr_has "warning: refresh has no effect with steps=1"
    ebsp simulate -q -n 2 --speeds 10 -p blend:steps=2,refresh=0.5 \
        -p blend:steps=1 -p fedbuff:period=5,count=2,choose=norm 2>warnings
    [[ ! -s warnings ]]
}

@test "a report shows accuracy against bytes" {
    requires gnuplot --version
    job
    expect 0 train j.json -q -r run -p local --transport tcp
    expect 0 report run
    grep -q 'Test accuracy against bytes' run/report.html
}

# bats test_tags=heavy,extra
@test "the work that a killed worker carries is done again" {
    job
    survives local:steps=16,cycle=0.5
    survives fedbuff:k=2,steps=3
    survives blend:refresh=0.5
    survives subnet:steps=4
    survives salf
    job '.assignment = {type: "iid", repeat: true}'
    survives local:limit=7 --pace 2
}
