#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# A run that resumes itself after the loss of a parameter server or of its host.
# shellcheck disable=SC2034,SC2154 # $run is for ends_with, which sets $status
load ebsp
load jobs
load program
load join
load ../tools/netns
load ../tools/stand-in-ssh

# ./hosts-ssh notes the processes of each host, and does not reach a lost one.
setup() {
    program_setup
    use_quick_kernels
    make_ssh
    cat >hosts-ssh <<'END'
#!/bin/sh
case " $* " in *" -G "*) exit 1 ;; esac
while [ "$1" != -- ]; do shift; done
if [ -e "down.$2" ]; then
    [ ! -e hangs ] || exec tail -f /dev/null
    echo "ssh: connect to host $2 port 22: No route to host" >&2
    exit 255
fi
echo $$ >>"pids.$2"
exec ./ssh "$@"
END
    chmod +x hosts-ssh
    hosts=(--ssh ./hosts-ssh --hosts 'local,127.0.0.2,127.0.0.3')
    blobs_job job.json 'del(.workers) | .epochs = 2 | .eval_every = 0'
}

# start ARG...: a training, until it is held before its update 4.
start() {
    hold 4
    bg log ebsp train job.json -r run "$@"
    run=$!
    held 0
}

# lose HOST [COMMAND]: the host stays down, and its processes are killed.
lose() {
    local logins victims
    touch "down.$1"
    # The first process of each login is the parent of a worker or a server.
    logins=$(pgrep -P "$(pgrep -d , -P "$run")" | grep -xFf "pids.$1")
    mapfile -t victims < <(echo "$logins" && pgrep -P "${logins//$'\n'/,}")
    "${2:-kill_all}" "${victims[@]}"
}
kill_all() { kill -KILL "$@" || true; } # the run may end the last ones first

has_servers() { json_true run/summary.json "(.servers | length) == $1"; }

@test "hosts are lost one after the other, before a checkpoint and in a gather" {
    blobs_job job.json 'del(.workers) | .layers[0].units = 23000 | .eval_every = 0 |
        .data.train = 48 | .data.test = 3 | .batch = 2 | .epochs = 1'
    start "${hosts[@]}" --checkpoint-minutes 0
    lose 127.0.0.3
    wait_for log 'goes on from its start, and repeats 3 updates (18 samples)'
    grep -q 'without parameter servers on 127.0.0.3' log
    held 0 1
    expect 0 ctl run checkpoint
    hold 6
    held 0 1
    kill -STOP "$(server_pid 1)"
    bg ctl.log ebsp ctl run checkpoint
    wait_for run/events.jsonl '"of":"checkpoint","version":5'
    lose 127.0.0.2
    wait_for log 'from run/checkpoint-0*3, and repeats 2 updates (8 samples)'
    expect 0 top --once run
    [[ $output != *'is gone'* ]]
    completes
    has_servers 0
    replays_exactly run
}

@test "a host that is down at the start or at a resume gets no server" {
    touch down.127.0.0.3
    expect 0 train job.json -r run "${hosts[@]}" --servers 3 --max-restarts 0
    has_servers 3
    # With an address to listen on, the run tries its hosts first.
    expect 0 train --resume run --ssh ./hosts-ssh --listen 127.0.0.1 --epochs 3 \
        --servers hosts
    stderr_has 'none on 127.0.0.3, which does not answer'
    has_servers 2
    replays_exactly run
}

# The server is given up after 5 s, and a late worker would be named after 3 s.
@test "a silent server is named, and no worker that waits for it" {
    EBSP_TEST_SECOND=100 start -n 2 --servers 2 --set faults.max_silence=500
    freeze "$(server_pid 1)"
    completes
    sed -n '/server 1 .* does not answer/,/no sign of life/p' log >meanwhile
    grep 'the run waits for it for another [0-9]* s' meanwhile
    run ! grep 'worker [01]' meanwhile
}

# bats test_tags=extra
@test "hosts without ebsp give the same status with servers and without" {
    local n
    for n in 0 3; do
        expect 3 train job.json -r "run$n" "${hosts[@]}" --servers $n \
            --remote-path "$PWD/absent"
        stderr_has 'install ebsp'
    done
}

# bats test_tags=extra
@test "a signal or a stop while the workers end calls off the next session" {
    local wanted worker
    for wanted in 143 5; do
        rm -rf run
        start -n 1 --servers 1
        worker=$(pid_of 0)
        kill -STOP "$worker"
        kill -KILL "$(server_pid 0)"
        wait_for run/log 'failed: '
        if ((wanted == 5)); then
            expect 0 ctl run stop
        else
            kill -TERM "$run"
            wait_for log Terminated
        fi
        kill_all "$worker"
        ends_with $wanted
        [[ $(<log) != *'start again'* ]]
    done
}

# start_routed N OPTION...: as start, on N machines with a server each.
start_routed() {
    need_netns
    make_routed_hosts "$1"
    hold 4
    bg log nsenter --net="$(netns_address 0)" "$EBSP" train job.json -r run \
        --listen "$(netns_address 0)" --ssh "$PWD/ssh" --remote-path "$EBSP" \
        --hosts "$names" --servers hosts "${@:2}"
    run=$!
    held 0 1 2
}

# wall add|delete: the router drops all between machines 1 and 2.
wall() { rule "$1" 1 2 && rule "$1" 2 1; }

# bats test_tags=extra
@test "two hosts that lose only each other keep their workers, but no servers" {
    start_routed 4 --set faults.max_silence=8
    wall add
    hold 6
    wait_for log 'the run goes on from' 30
    completes
    grep 'worker [12] .* cannot reach parameter server [12]' log
    grep "without parameter servers on $(netns_address 1), $(netns_address 2)" log
    has_servers 2
    events_true 'all(.event != "lost")'
    replays_exactly run
}

# bats test_tags=extra
@test "two hosts that find each other again in time keep their servers" {
    start_routed 3
    wall add
    release
    wait_for log 'the run waits for their link' 30
    wall delete
    completes
    has_servers 3
}

# bats test_tags=extra
@test "a host falls silent" {
    start "${hosts[@]}" --servers hosts -p asp
    lose 127.0.0.2 freeze
    wait_for log 'the run goes on from' 60
    grep -q 'parameter server 1 .*no sign of life' log
    completes
    has_servers 2
    replays_exactly run
}

# bats test_tags=extra
@test "a resume does without known hosts for which ssh hangs" {
    expect 0 train job.json -r run "${hosts[@]}"
    touch down.127.0.0.{2,3} hangs
    EBSP_TEST_SECOND=100 expect 0 train --resume run --ssh ./hosts-ssh --epochs 3
    once run
}

# bats test_tags=extra
@test "a supervised run needs no restart for a server, and gets one after a crash" {
    start "${hosts[@]}" --servers hosts --supervise --max-coordinator-restarts 1
    coordinator=$(pgrep -P "$run")
    run=$coordinator lose 127.0.0.3
    wait_for log 'the run goes on from'
    kill -KILL "$coordinator"
    completes
    has_servers 2
}

# bats test_tags=extra
@test "the port of the metrics stays, and so do the workers that ebsp ctl has chosen" {
    start -n 2 --servers 2 --metrics-port 0
    expect 0 ctl run add-worker local
    expect 0 ctl run remove-worker 1
    kill -KILL "$(server_pid 0)"
    wait_for log 'the run goes on from'
    status_has '[.workers[] | select(.state != "absent") | .rank] == [0, 2]'
    [ "$(grep '^metrics: ' log | uniq -d | wc -l)" -eq 1 ]
    completes
}

# bats test_tags=extra
@test "a joiner comes back" {
    hold 4
    invite train job.json -n 1 --servers 2
    joiner a invitation
    held 0
    kill -KILL "$(server_pid 0)"
    completes a
    has_servers 0
}

# bats test_tags=extra
@test "timed checkpoints come early" {
    start --servers 2 --checkpoint-minutes 1
    wait_for run/events.jsonl '"event":"checkpoint"'
    events_true 'any(.of == "checkpoint" and .t < 60)'
    completes
}

# bats test_tags=extra
@test "a program saves although a host is lost after the last step" {
    local way host servers
    for way in '127.0.0.2 0' '127.0.0.2 3' '127.0.0.3 3'; do
        read -r host servers <<<"$way"
        rm -rf run go down.*
        start_held --ssh ./hosts-ssh --hosts 127.0.0.2,127.0.0.3,local \
            --servers "$servers" ./client hold_at_end@0=1
        wait_for run/events.jsonl '"event":"checkpoint"'
        lose "$host"
        wait_for log 'repeats 0 updates'
        touch go
        completes
        [ "$(result_of run)" ]
    done
}
