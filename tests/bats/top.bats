#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# A run in a table.  Its logic, and the terminal, are in tests/unit/test_top.c.
load ebsp
load jobs
load ../tools/stand-in-ssh

# bats test_tags=heavy
@test "top shows a running, a stopped and a killed run" {
    blobs_job j.json '.epochs = 1000000 | .eval_every = 0 | .workers = 3'
    bg log ebsp train j.json -r run -q -p asp --pace 5 --slow 0:20
    wait_for run/events.jsonl '"event":"push","rank":0,"iteration":9,' 90
    expect 0 top run
    stdout_has "run: training, policy asp, up "
    stdout_has $'\nepoch '
    stdout_has $'\n3 workers, 0 lost; '
    [[ ${lines[4]} =~ ^RANK\ +host\ +state\ +iter\  ]]
    [[ ${lines[5]} =~ ^\ +0\ [^\ ]+\ +(held|running)\ +[1-9][0-9]*\  ]]
    [ "${#lines[@]}" -eq 8 ]
    expect 0 top run --once --sort=rate -r
    [[ ${lines[5]} =~ ^\ +0\  ]]

    kill -STOP "${pids[0]}"
    expect 0 top run
    stdout_has "run: its coordinator does not answer"
    kill -CONT "${pids[0]}"
    kill -KILL "${pids[0]}"
    finish "${pids[0]}"
    expect 0 top run
    stdout_has "run: its coordinator was killed; to go on: ebsp train --resume run"
}

@test "top refuses unknown runs, columns and intervals" {
    expect 3 top nothing
    stderr_has "nothing: no such run directory"
    expect 2 top
    expect 2 top run --sort rates
    stderr_has 'no column "rates", did you mean "rate"?'
    expect 2 top run -d 0
}

@test "ctl, warnings, top and report call a host by the name that was given" {
    local view train
    make_ssh
    line_job j.json
    bg log ebsp train j.json -r run --hosts somebody@127.0.0.2,somebody@127.0.0.3 \
        --ssh "$PWD/ssh" --remote-path "$EBSP" --epochs 1000000 --pace 5
    train=$!
    within 40 grep -qs '"eval"' run/events.jsonl
    expect 0 ctl run status
    [[ $output =~ somebody@127.0.0.2\ .*somebody@127.0.0.3\  ]]
    [[ $output =~ test\ +error\ [0-9][^,]*,\ best\ [0-9] ]]
    ebsp ctl run status --json >now.json
    [ "$(jq -r '.workers[1].host' now.json)" = "$(uname -n)" ]
    kill -KILL "$(jq '.workers[1].pid' now.json)"
    within 40 grep -qF 'warning: worker 1 (somebody@127.0.0.3): ' log
    expect 0 ctl run stop
    finish "$train"
    [ "$status" -eq 0 ]
    for view in top:--once report:--text; do
        expect 0 "${view%:*}" "${view#*:}" run
        [[ $output =~ 0\ +somebody@127.0.0.2\ .*1\ +somebody@127.0.0.3\  ]]
    done
}
