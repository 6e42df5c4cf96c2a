#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Hosts that cannot be reached for a while.  netns.bats pulls real cables.
# shellcheck disable=SC2034,SC2154 # $run is for ends_with, which sets $status
load ebsp
load jobs
load program
load join
load ../tools/stand-in-ssh

setup() {
    program_setup
    make_ssh
    allow_lapses
    blobs_job j.json 'del(.workers) | .epochs = 100000 | .eval_every = 0'
}

# start ARG...: a run whose worker 0 is on a host, until that has pushed.
start() {
    EBSP_TEST_SECOND=200 bg log ebsp "$1" -r run --ssh ./ssh --pace 20 "${@:2}"
    run=$!
    wait_for run/events.jsonl '"event":"push".*"rank":0' 60
}

has_restarted_twice() { [ "$(grep -c 'starting it again (1 of 1)' log)" -eq 2 ]; }
has_waited_twice() { [ "$(grep -c 'the run waits up to 1h' log)" -eq 2 ]; }
was_tried() { [ -e tries ] && [ "$(wc -l <tries)" -ge "$1" ]; }

# pull_cable TRIES: until the host was tried so often.
pull_cable() {
    local agent
    agent=$(agent_of 0)
    touch down
    kill -KILL "$agent"
    within 40 was_tried "$1"
}

put_back() {
    rm down tries
    wait_for log 'worker 0 .* is back after' 40
    within 40 status_has '.workers[0].state | . == "running" or . == "held"'
}

@test "a host is tried more often than a worker is restarted, and is used again" {
    start train j.json --hosts 127.0.0.1,local --max-restarts 1
    pull_cable 3
    grep -q 'going on with 1 worker; its host is tried again' log
    put_back
    kill -KILL "$(agent_of 0)"
    within 20 has_restarted_twice
    expect 0 ctl run stop --wait
    ends_with 0
    json_true run/summary.json '.workers_lost == 2'
    expect 0 replay run
}

@test "a run without workers takes a checkpoint, and waits for a stated time" {
    start train j.json --hosts 127.0.0.1 --set faults.max_outage=2
    pull_cable 1
    ends_with 8
    grep -q 'the run waits up to 2.* for ' log
    grep -q 'the run has waited 2.*max_outage' log
    grep -q 'to go on: ' log
    [ "$(grep -c '"event":"snapshot".*"of":"checkpoint"' run/events.jsonl)" -ge 2 ]
}

# bats test_tags=extra
@test "programs wait for their only host, in lockstep and with dealt mini-batches" {
    for way in "balance -- $EBSP_BUILDDIR/tests/tools/shares" "asp -- ./client"; do
        rm -rf run
        hold 3
        # shellcheck disable=SC2086 # policy and command
        start run --hosts 127.0.0.1 -p $way
        pull_cable 2
        grep -q 'the run waits up to 1h' log
        put_back
        release
        ends_with 0
    done
    once run
}

# bats test_tags=extra
@test "the run ends without a host that is away, or that was never reached" {
    hold 3
    start run --hosts 127.0.0.1,local -p asp -- ./client
    pull_cable 1
    completes
    expect 8 train j.json -r never --ssh ./ssh --hosts 127.0.0.1,127.0.0.2 \
        --max-restarts 1
}

# ---- a worker that is alive behind a silent host ----

# fall_silent TRIES: worker 0 and its host, until that was tried so often.
fall_silent() {
    agent=$(agent_of 0)
    touch down
    freeze "$agent"
    within 40 was_tried "$1"
}

# comes_back: that worker trains again as the same process.
comes_back() {
    thaw "$agent"
    wait_for log 'worker 0 .* is back after' 40
    rm down tries
    within 40 status_has '.workers[0] | .life == 0 and
        (.state == "running" or .state == "held")'
}

@test "a worker is left alone while its host is silent, and holds nobody up" {
    start train j.json --hosts 127.0.0.1,local --set 'assignment={"type":"iid"}'
    fall_silent 2
    grep -q 'going on with 1 worker; it may come back' log
    comes_back
    fall_silent 1
    expect 0 ctl run pace 0
    expect 0 ctl run stop --wait
    ends_with 0
    grep -q 'it has not come back by the end' log
    json_true run/summary.json '.per_worker[0] | .rejoins == 1 and .restarts == 0'
    expect 0 replay run
}

# bats test_tags=slow
@test "a silent worker is replaced when its host answers" {
    start train j.json --hosts 127.0.0.1
    fall_silent 1
    wait_for log 'the run waits up to 1h'
    put_back
    status_has '.workers[0].life == 1'
    expect 0 ctl run stop --wait
    ends_with 0
    json_true run/summary.json '.workers_lost == 1'
}

# bats test_tags=slow
@test "with faults.rejoin a silent worker has that time, and no more" {
    start train j.json --hosts 127.0.0.1 --set faults.rejoin=0.5
    fall_silent 1
    within 20 is_dead "$agent"
    expect 0 ctl run stop --wait
    ends_with 0
}

# bats test_tags=extra
@test "the only state of a run in lockstep outlasts the silence of its host" {
    start run --hosts 127.0.0.1 -p balance -- \
        "$EBSP_BUILDDIR/tests/tools/shares" 100000
    fall_silent 2
    comes_back
    expect 0 ctl run stop --wait
    ends_with 0
    grep -q 'goes on with its state: nothing is lost' log
}

@test "the mini-batches that a silent program has read ahead go to the others" {
    hold 3
    start run --hosts 127.0.0.1,local -p asp -- ./client
    touch down
    freeze "$(agent_of 0)"
    completes
    grep -q 'it may come back' log
}

# ---- ranks that start together, and a coordinator that starts again ----

count_starts() { grep -c "\"event\":\"spawn\",\"rank\":$1," run/events.jsonl; }

# bats test_tags=extra
@test "the other ranks of --ddp start again only when the host is back" {
    EBSP_TEST_SECOND=200 bg log ebsp run -r run --ssh ./ssh --ddp \
        --hosts 127.0.0.1,local -- tail -f /dev/null
    for rank in 0 1; do wait_for run/events.jsonl "\"hello\",\"rank\":$rank,"; done
    pull_cable 4
    # The first restart may come before the outage is known.
    [ "$(count_starts 1)" -le 2 ]
    rm down
    wait_for log 'worker 0 .* is back after' 40
    within 20 status_has 'all(.workers[]; .state == "reading") and
        .workers[0].life == .workers[1].life and .workers[1].restarts <= 2'
    expect 0 ctl run stop --wait
}

# crash: kills the coordinator, and waits until the next one has begun.
crash() {
    kill -KILL "$(json run/coordinator.json .pid)"
    wait_for run/events.jsonl '"event":"run".*"resumed":1' 40
}

# bats test_tags=extra
@test "a supervised run goes on although a host is away, or has lost its ebsp" {
    mkdir sent
    for hosts in 127.0.0.1 127.0.0.1,local; do
        rm -rf run
        hold 3
        start run --supervise --hosts "$hosts" --send sent --chdir sent \
            -p asp -- "$PWD/client"
        if [ "$hosts" = 127.0.0.1 ]; then
            touch down
            crash
            wait_for log 'the run waits up to 1h'
            put_back
        else
            rm home/bin/ebsp
            crash
            wait_for log 'going on with 1 worker'
        fi
        completes
    done
}

# own_network: from here on ebsp has a network of its own, with the addresses of
# the file "addresses", in which only the file "names" resolves names.
own_network() {
    requires unshare --mount --net ip link set lo up
    echo 'hosts: files' >nsswitch.conf
    echo 192.0.2.1 >addresses
    echo '192.0.2.1 gpu' >names
    cat >isolated <<END
#!/bin/sh
exec unshare --mount --net sh -ec 'ip link set lo up
    xargs -r -I {} ip address add {} dev lo <addresses
    mount --bind nsswitch.conf /etc/nsswitch.conf
    mount --bind names /etc/hosts
    exec "\$@"' - '$EBSP' "\$@"
END
    chmod +x isolated
    EBSP=$PWD/isolated
    # This ssh knows no alias.
    sed -i '/" -G "/d' ssh
    # shellcheck disable=SC2016 # that script expands it
    sed -i '2i case " $* " in *" -G "*) shift $(($# - 1)) && echo "hostname $1" && exit ;; esac' ssh
}

lose_names() {
    : >names
    echo 'ssh: Could not resolve hostname gpu: Temporary failure in name resolution' >down
}

@test "a host whose name does not resolve is waited for, unless that has never worked" {
    own_network
    start train j.json --supervise --hosts gpu --tunnel never --max-restarts 1
    lose_names
    pull_cable 2
    crash
    within 40 has_waited_twice
    put_back
    expect 0 ctl run stop --wait
    ends_with 0

    lose_names
    cp -r run copy
    expect 3 train --resume copy --ssh ./ssh --hosts typo:1
    stderr_has 'the name "typo" does not resolve'
    expect 3 train --resume copy --ssh ./ssh --hosts typo:1 --tunnel always
    stderr_has 'no such host'
    : >addresses
    expect 5 train --resume run --ssh ./ssh --tunnel never
    rm tries
    EBSP_TEST_SECOND=200 bg log ebsp train --resume run --ssh ./ssh
    run=$!
    within 40 was_tried 3
    put_back
    grep -q 'this machine and such hosts goes through ssh' log
    expect 0 ctl run stop --wait
    ends_with 0
}

# bats test_tags=slow
@test "a supervised run goes on although its joiner is gone" {
    EBSP_TEST_SECOND=100 invite train j.json --supervise -n 2 --hosts local --pace 20
    joiner a invitation
    works joiner1
    kill "${joiner_pid[a]}"
    joiner_ends a 143
    crash
    wait_for log 'no joiner has come for worker 1'
    joiner b invitation
    works joiner2
    expect 0 ctl run stop --wait
    ends_with 0
}

# bats test_tags=extra
@test "a joiner is not turned away while a resumed run sends its folder" {
    hold 3
    mkdir sent
    local options=(--ssh ./ssh --send sent)
    invite run "${options[@]}" --chdir sent --hosts 127.0.0.1 -p asp -- "$PWD/client"
    wait_for run/events.jsonl '"event":"push"'
    kill "${pids[-1]}"
    finish "${pids[-1]}"
    sed -i "3i until [ -e '$PWD/go' ]; do sleep 0.05; done" ssh
    hold 3
    bg log ebsp run --resume run "${options[@]}"
    run=$!
    joiner a invitation -- "$PWD/client"
    wait_for a.log 'the run is being resumed'
    touch go
    wait_for a.log 'has admitted'
    completes
    run ! grep 'accept the invitation' a.log
}
