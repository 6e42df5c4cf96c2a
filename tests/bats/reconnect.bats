#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# A worker outlasts its ssh connection, and the address of its coordinator.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts; variables of the tools
load ebsp
load jobs
load program
load ../tools/sshd
load ../tools/netns

setup() {
    program_setup
    need_netns
    need_sshd
    make_netns 2
    start_sshd --netns "$(netns_pid 0)" "$(netns_address 0)"
    start_sshd --netns "$(netns_pid 1)" "$(netns_address 1)"
    hosts=$(netns_address 0),$(netns_address 1)
    shares=("$EBSP_BUILDDIR/tests/tools/shares" 1000000)
}
teardown() { sshd_teardown; }

# processes_on I|c [PATTERN]: all but its sshd that listens, and its holder.
processes_on() {
    pgrep --ns "$(netns_pid "$1")" --nslist net --runstates D,R,S,T -f "${2:-.}" |
        grep -vxFf <(printf '%s\n' "${netns_holders[@]}" "${sshd_pids[@]}") || true
}
is_empty() { [ -z "$(processes_on "$1")" ]; }
ssh_to() { processes_on c "^ssh .* -- $(netns_address "$1") "; }

# kill_sshd I: those of its connections.  An earlier one may be ending by itself.
kill_sshd() { processes_on "$1" '^sshd.*@notty' | xargs kill -KILL || true; }

# start COMMAND ARG...: a run without an end, until worker 0 has pushed.
start() {
    bg log nsenter --net="/proc/$(netns_pid c)/ns/net" -- "$EBSP" "$1" -r run \
        --ssh "$sshd_client" --hosts "$hosts" --pace 20 "${@:2}"
    run=$!
    within 60 has_had 0 push 1
}
works() { within 60 has_had "$1" push $(($(count_of "$1" push) + 3)); }
has_reached() { [ "$(grep -c 'a new one has reached the same process' log)" -ge "$1" ]; }

# ends_whole: the run stops, has replaced no worker, and leaves no process.
ends_whole() {
    expect 0 ctl run stop --wait
    ends_with 0
    json_true run/summary.json '.workers_lost == 0 and all(.per_worker[]; .restarts == 0)'
    within 20 is_empty 0
    within 20 is_empty 1
    within 20 is_empty c
}

# move_coordinator: its machine gets another address, as a laptop does.
move_coordinator() {
    local i
    for i in 0 1; do
        in_netns "$i" ip route add 10.77.0.2 dev cable
        in_netns c ip address flush dev "to$i"
        in_netns c ip address add 10.77.0.2 peer "$(netns_address "$i")" dev "to$i"
    done
}

# A program that prints these numbers when the file "print" exists.
prints=(sh -c '(until [ -e print ]; do sleep 0.1; done; seq "$0"; seq 3 >&2; touch printed) &
    exec "$@"')

# bats test_tags=sanitized,extra
@test "a worker outlasts the death of ssh and of sshd, and no output is lost" {
    hosts=$(netns_address 0)
    start run -p balance -- "${prints[@]}" 50000 "${shares[@]}"
    grep -qz '^-oServerAliveInterval=10$' "/proc/$(ssh_to 0)/cmdline"
    ssh=$(ssh_to 0)
    kill -STOP "$ssh" # so that it dies with a part of the output
    touch print
    within 20 test -e printed
    kill -KILL "$ssh" || is_dead "$ssh" # a slow machine has replaced it by now
    within 20 has_reached 1
    kill_sshd 0
    within 20 has_reached 2
    works 0
    ends_whole
    [ "$(grep -x '[0-9][0-9]*' log | sort -n | cksum)" = "$(sort -n <(seq 50000) <(seq 3) | cksum)" ]
    grep -q 'worker 0 (10.77.1.2): its ssh connection has died' log
}

@test "the coordinator gets another address, and its workers keep their state" {
    start run -p balance:leave_out=0 -- "${shares[@]}"
    works 1
    move_coordinator
    wait_for log 'goes on with its state' 60
    works 0
    works 1
    ends_whole
}

# bats test_tags=extra
@test "a tunnel outlasts the death of ssh and a new address, with every bit" {
    blobs_job j.json 'del(.workers) | .layers[0].units = 4000 | .epochs = 12 | .eval_every = 0'
    expect 0 train j.json -r here -n 2
    start train j.json --tunnel always --set 'faults={"min_silence": 60, "max_silence": 60}'
    kill -KILL "$(ssh_to 0)" "$(ssh_to 1)"
    within 20 has_reached 2
    works 1
    move_coordinator
    within 40 has_reached 4
    ends_with 0
    [ "$(hash_of run)" = "$(hash_of here)" ]
    within 20 is_empty 0
}

# bats test_tags=extra
@test "a run with parameter servers goes on from its checkpoint after a new address" {
    blobs_job j.json 'del(.workers) | .epochs = 100000 | .eval_every = 0'
    hosts=$(netns_address 0):2
    start train j.json --servers 1 --set faults.max_silence=5
    move_coordinator
    wait_for log 'the run goes on from' 60
    works 1
    expect 0 ctl run stop --wait
    ends_with 0
    within 20 is_empty 0
}

# bats test_tags=extra
@test "after a new address, a shared connection that has died is left aside" {
    printf 'Host *\n    ControlPath %s/m%%h\n    ServerAliveInterval 77\n' "$BATS_RUN_TMPDIR" \
        >>"$sshd_dir/ssh_config"
    # shellcheck disable=SC2086 # a command with its words
    bg master nsenter --net="/proc/$(netns_pid c)/ns/net" -- $sshd_client -MN "$(netns_address 0)"
    within 20 test -S "$BATS_RUN_TMPDIR/m$(netns_address 0)"
    hosts=$(netns_address 0)
    start run -p balance -- "${shares[@]}"
    run -1 grep -z ServerAlive "/proc/$(ssh_to 0)/cmdline" # the user has set that
    kill -STOP "$(processes_on c '^ssh .* -MN ')"
    move_coordinator
    wait_for log 'goes on with its state' 60
    kill -KILL "$(processes_on c '^ssh .* -MN ')"
    ends_whole
}

# bats test_tags=extra
@test "a firewall that forgets idle connections forgets none of a run" {
    requires command -v nft
    in_netns c nft 'add table inet f; add chain inet f i { type filter hook input priority 0; }
        add rule inet f i iif lo accept; add rule inet f i ct state established accept
        add rule inet f i tcp flags syn accept; add rule inet f i meta l4proto tcp reject with tcp reset'
    in_netns c sysctl -qw net.netfilter.nf_conntrack_tcp_timeout_established=4 \
        net.netfilter.nf_conntrack_tcp_loose=0 || skip "needs: conntrack"
    start run -p balance -- "${prints[@]}" 3 "${shares[@]}"
    within 60 has_had 0 push 400 # at this pace that takes twice the firewall's time
    touch print
    wait_for log '^3$'
    ends_whole
    run -1 grep 'has died' log
}

# bats test_tags=extra
@test "a worker trains on while its sshd is down, however much it prints" {
    hosts=$(netns_address 0)
    start run -p balance -- "${prints[@]}" 2000000 "${shares[@]}"
    kill -STOP "${sshd_pids[0]}"
    kill -KILL "$(ssh_to 0)"
    touch print
    within 60 test -e printed
    works 0
    kill -CONT "${sshd_pids[0]}"
    wait_for log 'bytes of its output are lost' 60
    ends_whole
}

# bats test_tags=extra
@test "a worker that could not be told of its end is ended before the next one starts" {
    hosts=$(netns_address 0)
    start run -p balance --tunnel always -- "${shares[@]}"
    old=$(pid_of 0)
    kill -KILL "$(processes_on c 'worker --session')"
    within 60 has_had 0 hello 2
    is_dead "$old"
    [ "$(processes_on 0 '^ebsp-session' | wc -l)" -eq 1 ]
    expect 0 ctl run stop --wait
    ends_with 0
    within 20 is_empty 0
}

# bats test_tags=extra
@test "a resumed run ends the workers that it has lost, and those of no other run" {
    hosts=$(netns_address 0)
    mkdir other && cd other
    start run -p balance -- "${shares[@]}"
    other=$(pid_of 0)
    cd ..
    start run -p balance --checkpoint-minutes 0.01 -- "${shares[@]}"
    old=$(pid_of 0)
    within 20 compgen -G 'run/checkpoint-*/state.json'
    # shellcheck disable=SC2046 # one word for each
    kill -STOP $(processes_on c) && kill -KILL $(processes_on c) # as a crash of the machine does
    bg log nsenter --net="/proc/$(netns_pid c)/ns/net" -- "$EBSP" run --resume run --ssh "$sshd_client"
    run=$!
    wait_for log 'an earlier worker of this run was still waiting' 60
    is_dead "$old"
    run ! is_dead "$other"
    expect 0 ctl run stop --wait
    ends_with 0
    # shellcheck disable=SC2046 # one word for each
    kill -KILL $(processes_on 0)
}

# is_transferring FOLDER: a file is arriving there.
is_transferring() { [ -n "$(find "$1" -name '.ebsp-sent-*' -type f -size +100k 2>/dev/null)" ]; }

# bats test_tags=extra
@test "sending and fetching outlast the death of ssh" {
    mkdir project
    head -c 3000000 /dev/urandom >project/data
    netns_rate 0 8mbit
    bg log nsenter --net="/proc/$(netns_pid c)/ns/net" -- "$EBSP" run -r run -p balance \
        --ssh "$sshd_client" --hosts "$(netns_address 0):1" --send project -- \
        sh -c 'cp data model && exec "$0" 3' "${shares[0]}"
    run=$!
    within 60 is_transferring "$sshd_dir/home"
    kill -KILL "$(ssh_to 0)"
    within 60 is_transferring run/files
    kill_sshd 0
    ends_with 0
    cmp project/data "run/files/$(netns_address 0)/model"
    [ "$(grep -c 'ssh has died in a transfer' log)" -eq 2 ]
    within 20 is_empty 0
}

# bats test_tags=extra
@test "a transfer that stands still leaves no process, and no lock, on its host" {
    sshd_extra='ForceCommand EBSP_TEST_SECOND=50 exec sh -c "$SSH_ORIGINAL_COMMAND"'
    : >"$sshd_dir/ssh_config"
    start_sshd --netns "$(netns_pid 0)" "$(netns_address 0)"
    mkdir project
    head -c 3000000 /dev/urandom >project/data
    netns_rate 0 8mbit
    bg log nsenter --net="/proc/$(netns_pid c)/ns/net" -- "$EBSP" run -r run -p balance \
        --ssh "$sshd_client" --hosts "$(netns_address 0):1" --send project -- "${shares[0]}" 3
    run=$!
    within 60 is_transferring "$sshd_dir/home"
    ssh=$(ssh_to 0)
    kill -STOP "$ssh"
    within 30 is_empty 0
    kill -CONT "$ssh"
    ends_with 0
}

# bats test_tags=extra
@test "a host that has restarted gets a new worker" {
    start run -p balance:leave_out=0 -- "${shares[@]}"
    # shellcheck disable=SC2046 # one word for each
    kill -KILL $(processes_on 0)
    wait_for log 'worker 0 .* its host has restarted'
    within 60 has_had 0 hello 2
    expect 0 ctl run stop --wait
    ends_with 0
}
