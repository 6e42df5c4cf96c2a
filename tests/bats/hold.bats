#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Holds, scripted times and scripted shares do what hold.bash says.
# shellcheck disable=SC2034 # ends_with reads $run
load ebsp
load jobs
load program

setup() {
    program_setup
    ln -s "$EBSP_BUILDDIR/tests/tools/shares" shares
    blobs_job j.json
}

start() {
    rm -rf run
    bg log ebsp "$1" -r run -n 2 "${@:2}"
    run=$!
}

status_is() { json_true <(ebsp ctl run status --json) "$1"; }

# shares_are RANK EXPRESSION: it holds for the samples of this worker's pushes.
shares_are() { events_of push "map(select(.rank == $1).samples) | $2"; }

@test "each kind of run is held at an update, goes on to another, and stops there" {
    for kind in 'train j.json' 'run -p bsp ./client' 'run -p balance ./shares'; do
        hold 3
        # shellcheck disable=SC2086 # the words of a command
        start $kind
        held 0 1
        status_is '.version == 2'
        hold 5
        held 0 1
        status_is '.version == 4'
        expect 0 ctl run stop
        ends_with 0
        json_true run/summary.json '.status == "stopped" and .workers_lost == 0'
        run ! grep warning log
    done
}

@test "one worker is held beyond the limit of a step, while the other does the rest" {
    hold 1
    hold 2 1
    start train j.json -p asp --set faults.max_iteration=30
    held 0 1
    hold 1000
    wait_for run/events.jsonl '"event":"idle","rank":0'
    held 1
    touch "$EBSP_TEST_HOLD/stuck.$(pid_of 1)"
    within 20 status_is ".seconds > $(ebsp ctl run status --json | jq .seconds) + 1"
    rm "$EBSP_TEST_HOLD"/stuck.*
    release
    ends_with 0
    shares_are 1 'length == 2'
    json_true run/summary.json '.samples == 1920 and .workers_lost == 0'
}

@test "a run that has ended is not waited for" {
    hold 3
    start train absent.json
    ended "$run"
    # shellcheck disable=SC2317,SC2329 # within would call it
    sleep() { exit 9; }
    run -1 held 0
    unset -f sleep
    stdout_has "worker 0 has not come to its hold"
}

@test "scripted times decide the shares, and the run replays without them" {
    script_times 0+1 0+3
    expect 0 train j.json -r run -p balance
    shares_are 1 '.[20] == 10'
    mv run network
    expect 0 run -r run -n 2 -p balance ./shares
    shares_are 1 'last == 16'
    real_times
    replays_exactly network
    expect 0 replay run
}

@test "a worker with a long scripted pass rests" {
    script_lockstep_times 0+1 500+1
    expect 0 run -r run -n 2 -p balance ./shares
    shares_are 0 'last == 64'
    expect 0 train j.json -r network -p balance
    run ! grep '"scripted"' network/events.jsonl
}

@test "scripted shares cut each round" {
    script_shares 1:3 63:1 5:3
    expect 0 run -r run -n 2 -p "$EBSP_BUILDDIR/tests/tools/restless.so" ./shares 4
    shares_are 0 '. == [16, 63, 40, 40]'
}
