#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Workers that are killed, stopped and continued at every state, and a
# coordinator that sleeps: every run comes to its end, having applied every
# sample of each epoch exactly once, and its events replay to its bits.  How well
# such runs learn depends on the order of events: virtual-faults.bats asserts it.
load ebsp
load jobs
load ../tools/rogue # applied_once and the like

setup() {
    ebsp_setup
    # asp is no policy for a high learning rate
    blobs_job job.json '.optimizer.lr = 0.02'
}

# start ARG...: a run in the background; $train is its id.  Its workers are held
# in their step 4.
start() {
    rm -rf run log
    hold 4
    bg log ebsp train job.json -r run "$@"
    train=$!
}

# comes RANK LIFE: waits for this process of the rank.
comes() { wait_for run/events.jsonl "\"event\":\"ready\",\"rank\":$1,\"life\":$2,"; }

# good SAMPLES: the run is released, and ends well.
good() {
    release
    finish "$train"
    [ "$status" -eq 0 ] || {
        echo "exit status $status:"
        cat log
        return 1
    }
    applied_once "$1"
    json_true run/summary.json '.failure == null'
    replays_exactly run
}

@test "kill -9 while starting" {
    start -n 3
    within 10 pgrep -P "$train" >first
    kill -KILL "$(head -n 1 first)"
    wait_for run/events.jsonl '"event":"ready".*"life":1'
    good 1920
    grep -q 'worker [012].*: killed by signal 9 (Killed)' log
    json_true run/summary.json '.workers_lost == 1'
}

# bats test_tags=sanitized,extra
@test "kill -9 while it computes, while it waits, while it is replaced" {
    local policy
    for policy in bsp elasticbsp; do
        # Worker 1 waits for worker 0, whose part no other worker does.
        hold 1 0
        hold 1000 1
        start -n 2 -p "$policy" "${own[@]}"
        held 0
        within 10 has_had 1 push 1
        kill -KILL "$(pid_of 1)"
        comes 1 1
        release 0
        held 0
        kill -KILL "$(pid_of 0)"
        within 10 has_events 2 '"event":"spawn".*"life":1'
        # the coordinator's newest child
        kill -KILL "$(pgrep -nP "$train")"
        comes 0 2
        good 1920
        json_true run/summary.json '.workers_lost == 3'
        [ "$(grep -c 'killed by signal 9' log)" -eq 3 ]
        grep -q '^3 times a worker was lost' log
    done
}

@test "kill -9 of all at once" {
    local policy
    for policy in bsp asp; do
        start -n 3 -p "$policy"
        held 0 1 2
        kill -KILL "$(pid_of 0)" "$(pid_of 1)" "$(pid_of 2)"
        within 20 has_events 3 '"event":"ready".*"life":1'
        good 1920
        json_true run/summary.json '.workers_lost == 3 and
            ([.per_worker[].restarts] == [1, 1, 1])'
    done
}

@test "kill -9 after a request to stop" {
    hold 1 0
    # worker 1 has nothing left, and is stopped, when the other one ends
    start -n 2 -p asp --set epochs=1 --set batch=240
    within 10 has_events 1 '"event":"idle","rank":1'
    kill -STOP "$(pid_of 1)"
    release
    wait_for run/events.jsonl '"event":"end"'
    kill -KILL "$(pid_of 1)"
    finish "$train" 8
    [ "$status" -eq 0 ]
    applied_once 480
}

# bats test_tags=extra
@test "killed again and again: replaced --max-restarts times, then dropped" {
    local life
    start -n 2 --max-restarts 2 "${own[@]}"
    for life in 0 1 2; do
        comes 1 "$life"
        kill -KILL "$(pid_of 1)"
    done
    wait_for log 'going on with 1 worker$'
    good 1920
    has_event '"event":"lost","rank":1,"life":2,.*"then":"drop"'
    json_true run/summary.json '.workers_lost == 3'
    grep -q 'starting it again (2 of 2)' log
}

@test "stopped: cut off, killed and replaced" {
    local stopped
    start -n 2 --set faults.rejoin=0.2
    held 0 1
    stopped=$(pid_of 1)
    freeze "$stopped"
    comes 1 1
    is_gone "$stopped"
    good 1920
    grep -q 'worker 1 (.*no sign of life for' log
}

@test "stopped and continued in time: the same process takes part again" {
    local stopped
    start -n 2 --set faults.rejoin=600
    held 0 1
    stopped=$(pid_of 1)
    freeze "$stopped"
    within 20 has_events 1 '"event":"leave","rank":1,.*no sign of life'
    hold 5 1
    thaw "$stopped"
    within 20 has_events 2 '"event":"ready","rank":1,"life":0,'
    [ "$(pid_of 1)" = "$stopped" ]
    good 1920
    json_true run/summary.json '.workers_lost == 0 and
        .per_worker[1].rejoins == 1 and .per_worker[1].restarts == 0'
}

# bats test_tags=extra
@test "a suspended coordinator loses no worker" {
    local before
    requires command -v ss
    start -n 3 --set faults.max_silence=2.5 --set faults.max_iteration=2.5
    held 0 1 2
    before=$(connections)
    [ "$(wc -l <<<"$before")" -eq 3 ]
    kill -STOP "$train"
    hold 8
    within 20 others_than "$before" # the workers try to come back
    kill -CONT "$train"
    within 20 has_events 6 '"event":"ready"' # all have come back
    good 1920
    json_true run/summary.json '.workers_lost == 0 and
        ([.per_worker[].restarts] == [0, 0, 0])'
}
# connections: the workers' ends of theirs.
connections() {
    ss -Htnp state established |
        grep -E "pid=($(pgrep -d '|' -P "$train"))," | awk '{print $3}'
}
others_than() { ! grep -qxF "$1" <<<"$(connections)"; }

# bats test_tags=extra
@test "a coordinator that is stopped while its processes start" {
    # in the place of ssh: what follows the host runs here, and gets its task
    # when `go` is there
    cat >late <<'EOF'
#!/bin/sh
while [ "${1#127.}" = "$1" ]; do shift; done
shift
[ $# -gt 0 ] || exit 0
{
    read -r head
    : >"told.$$"
    until [ -e go ]; do sleep 0.05; done
    echo "$head"
    exec cat
} | sh -c "$*"
EOF
    chmod +x late
    start --hosts 127.0.0.1,127.0.0.2 --servers 2 --ssh "$PWD/late" \
        --remote-path "$EBSP" --max-restarts 0
    within 10 told 4
    kill -STOP "$train"
    touch go
    within 60 lasted 24 # longer than they try to connect
    kill -CONT "$train"
    good 1920
    json_true run/summary.json '.workers_lost == 0 and
        ([.per_worker[].restarts] == [0, 0])'
}
told() { [ "$(find . -name 'told.*' | wc -l)" -eq "$1" ]; }
# lasted SECONDS: the coordinator is that old.
lasted() { [ "$(ps -o etimes= -p "$train")" -ge "$1" ]; }

# bats test_tags=extra
@test "workers that gave up a stopped coordinator cost no restarts" {
    local before mode
    requires command -v ss
    for mode in replace abort; do
        start -n 2 --on-worker-loss "$mode" --max-restarts 0 \
            --set faults.max_silence=1.5 --set faults.min_silence=0.5
        held 0 1
        before=$(connections)
        kill -STOP "$train"
        hold 8
        within 20 others_than "$before"
        # they end, as after a long absence
        kill -KILL "$(pid_of 0)" "$(pid_of 1)"
        kill -CONT "$train"
        good 1920
        grep -q 'counts as no restart' log
        run ! grep refused log # their tries to come back are no strangers
        grep -q 'was stopped for' run/log
    done
}

@test "a dropped worker's own shard is done by the others" {
    start -n 3 --on-worker-loss drop --set epochs=5 "${own[@]}"
    held 0 1
    kill -KILL "$(pid_of 1)"
    wait_for run/events.jsonl '"event":"lost"'
    good 2400
    json_true run/summary.json '.workers_lost == 1'
    # ... all of it
    json_true <(jq -s 'map(select(.event == "release" and .shard == 1))' \
        run/events.jsonl) 'any(.[]; .rank != 1) and any(.[]; .epoch == 4)'
}

# bats test_tags=extra
@test "losses, rejoins and rejected pushes are repeated bit for bit" {
    local policy
    for policy in bsp asp elasticbsp; do
        rogue_train 'nan-loss,n=3,every=7 close@ordered,n=4 again:me:0@pushed,n=5 garbage@ordered,n=6 exit:1@pushed,n=7' \
            -p "$policy" --set faults.rejoin=0.3 --set epochs=8 \
            --max-bad-pushes 2
        [ "$status" -eq 0 ]
        applied_once 3840
        has_event '"event":"retry"'
        has_event '"event":"lost"'
        expect 0 replay run --json
        echo "$output" >again.json
        json_true again.json '.identical == true'
        [ "$(json again.json .params_hash)" = "$(hash_of run)" ]
    done
}

@test "the second signal ends the run without waiting" {
    start -n 2
    held 0 1
    kill -STOP "$(pid_of 0)" "$(pid_of 1)"
    kill -TERM "$train"
    wait_for log 'once more to force'
    # One that comes at once is taken for a copy of the first.
    has_ended_by_signal() { ! kill -TERM "$train" 2>/dev/null; }
    within 5 has_ended_by_signal
    finish "$train"
    [ "$status" -eq 143 ]
    within 5 no_leftovers
}
