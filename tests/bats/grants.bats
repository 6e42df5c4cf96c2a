#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Offers and grants of mini-batches, between programs and the planner of windows.
# shellcheck disable=SC2154,SC2016 # variables of the loaded files, and of jq
# shellcheck disable=SC2030,SC2031 # each case has its own run
load ebsp
load jobs
load python
load join
load ../tools/relay

policy=(-p balance:leave_out=0)
# Passes have to be so long that offers pay.
script_lockstep_times 0+10

# events_true FILTER: it may use the rows of the passes that a rank has ended, and its
# pushes.
events_true() {
    jq_true -s 'def ended($r): [.[] | select(.on == "tell" and .rank == $r) |
            .passes[]? | select(.[1] == 4)];
        def pushes($r): map(select(.event == "push" and .rank == $r)); '"$1" run/events.jsonl
}

is_sound() {
    expect 0 chaos --check run
    stdout_has "300 were drawn, 300 applied and 0 dropped"
    expect 0 replay run
    stdout_has "decisions of the planner of windows, all as recorded"
}

# stalls ARG...: starts a run, and returns when worker 1 stalls in a pass.
stalls() {
    bg log ebsp run -r run "${policy[@]}" "$@" -- "$python" "$programs/grants.py" stalls
    run_pid=$!
    while_running test -e stalled
}

ends_well() {
    finish "$run_pid"
    cat log
    [ "$status" -eq 0 ]
    is_sound
}

# bats test_tags=extra
@test "a faster worker is granted more, and a replay notices another decision" {
    script_times 0+10 0+30
    passes 2 grants.py "${policy[@]}"
    each_sample 6
    events_true 'pushes(1)[2:] | length == 4 and all(.samples >= 11 and .samples <= 14)'
    is_sound
    cp run/events.jsonl recorded
    sed '0,/"grants":\[\[0,/s//"grants":[[1,/' recorded >run/events.jsonl
    expect 1 replay run
    stderr_has "the planner of windows now decides otherwise"
    expect 0 replay run --follow
    sed 's/"passes":\[\[/&-1/' recorded >run/events.jsonl
    expect 3 replay run
    stderr_has "is out of its range"
    sed '/"on":"new"/s/"version":/&9/' recorded >run/events.jsonl
    expect 0 replay run
    stderr_has "planned by another version"
}

@test "the planner sees --slow and --pace in each pass, and the round trip" {
    real_times
    passes 2 grants.py "${policy[@]}" --pace 1 --slow 1:3 --net 1:delay=1
    each_sample 6
    # The pace is that of half a mini-batch, and includes the loading.
    events_true 'ended(1) | map(select(.[2] == 3 and .[3] > 0)) |
        any(.[3] >= 5000)'
    events_true 'map(select(.on == "open"))[-1].members[1][1] >= 2000'
    is_sound
}

# bats test_tags=sanitized,extra
@test "the offers of a killed worker are granted, and what it had is done later" {
    stalls -n 2 --on-worker-loss drop
    kill -KILL "$(pid_of 1)"
    ends_well
    each_sample 6
    events_true 'any(.on == "lose" and .rank == 1)'
}

# bats test_tags=extra
@test "a worker that waits for a grant is not late, and has not computed" {
    EBSP_TEST_SECOND=50 stalls -n 2
    while_running grep -q "worker 1 .* has made no step" log
    touch go
    ends_well
    run ! grep "worker 0 .* has made no step" log
    events_true 'pushes(0)[2].waited > 1'
}

# bats test_tags=extra
@test "a cut ends the window of a worker that computes or waits, or of all" {
    requires command -v setpriv
    local link
    for link in a b all; do
        rm -rf run go stalled
        start_relay "a b"
        stalls "${relay_hosts[@]}"
        relay "$link" reset
        while_running has_events 1 '"on":"lose"'
        touch go
        ends_well
        stop_relay
    done
}

# bats test_tags=extra
@test "a worker that dies of a mini-batch starts again with a limit on its size" {
    hold 5
    release_after has_events 1 '"event":"lost"'
    expect 0 run -r run -n 2 "${policy[@]}" --set faults.max_restarts=0 -- \
        "$python" "$programs/grants.py" small
    stderr_has "has no memory for a mini-batch whose tensors have 4 elements"
    stderr_has "which counts as no restart"
    run ! grep -e --max-batch run/log
    is_sound
}

# bats test_tags=extra
@test "a joiner keeps the limit of its own worker, and inherits no other" {
    hold 5
    invite run "${policy[@]}" -n 2 --max-workers 2 --hosts local -- \
        "$python" "$programs/grants.py" small
    run_pid=$run
    joiner a invitation -- "$python" "$programs/grants.py" small
    while_running has_had 1 hello 2
    events_true 'all(.on != "forget")'
    kill "${joiner_pid[a]}"
    joiner_ends a 143
    joiner b invitation -- "$python" "$programs/grants.py" small
    while_running has_events 1 '"on":"forget"'
    release
    ends_well
    finish "${joiner_pid[b]}"
}

# bats test_tags=extra
@test "a run that is stopped in a window resumes with a new planner" {
    stalls -n 2
    expect 0 ctl run stop
    touch go
    finish "$run_pid"
    expect 0 run --resume run
    events_true 'map(select(.on == "new")) | length == 2'
    each_sample 6
    expect 0 chaos --check run
    expect 0 replay run
}

# bats test_tags=extra
@test "windows are planned with parameter servers, too" {
    real_times
    passes 3 grants.py "${policy[@]}" --servers 1
    each_sample 6
    is_sound
}

# bats test_tags=extra
@test "grants reach a host with a tunnel, and a joiner" {
    printf '#!/bin/sh\n%s\n' \
        'while [ "$1" != -- ]; do shift; done; shift 2; exec sh -c "$*"' >ssh
    chmod +x ssh
    invite run "${policy[@]}" -n 2 --hosts 127.0.0.1 --tunnel always --ssh ./ssh \
        --remote-path "$EBSP" -- "$python" "$programs/grants.py"
    run_pid=$run
    while_running pgrep -P "$run" -f 'worker --session'
    joiner a invitation -- "$python" "$programs/grants.py"
    ends_well
    joiner_ends a 0
    each_sample 6
    events_true '[.[].grants[]? | select(.[1] >= 0)[0]] | unique == [0, 1]'
}
