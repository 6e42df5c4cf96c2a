#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Hosts that cannot connect to the coordinator: their traffic goes through ssh.
# shellcheck disable=SC2016,SC2154 # scripts; variables of the tools
# shellcheck disable=SC2030,SC2031 # each case has its own hosts and run
load ebsp
load jobs
load program
load ../tools/sshd
load ../tools/netns
load ../tools/nat

setup() {
    program_setup
    blobs_job j.json 'del(.workers)'
}
teardown() {
    local left=0
    [ -z "${nat_home:-}" ] || within 20 nat_is_empty || left=1
    ((left == 0)) || ps -f -p "$(nat_processes | paste -sd ,)"
    sshd_teardown && ((left == 0))
}

# home STATUS COMMAND ARG...: ebsp behind the NAT, on $nat_hosts.
home() {
    run --separate-stderr "${at_home[@]}" "$EBSP" "$2" --ssh "$sshd_client" \
        --hosts "$nat_hosts" "${@:3}"
    echo "$output$stderr" # shown when the test fails
    [ "$status" -eq "$1" ]
}

# start_run ARG...: a run that lasts until it is stopped; $run is its id.
start_run() {
    bg log "${at_home[@]}" "$EBSP" train j.json -r run --ssh "$sshd_client" \
        --hosts "$nat_hosts" --pace 20 --epochs 100000 --set eval_every=0 "$@"
    run=$!
    wait_for run/events.jsonl '"event":"push"' 60
}
works() { within 60 has_had "$1" push $(($(count_of "$1" push) + 3)); }
# find_process MACHINE PATTERN: the first one whose command line matches.
find_process() {
    pgrep -f -- "$2" | grep -m 1 -xFf <(nat_processes "$1")
}

# bats test_tags=sanitized,extra
@test "behind a NAT a run takes tunnels, says so once, and has the same bits" {
    make_nat 2
    nat_hosts+=:2
    blobs_job j.json 'del(.workers) | .layers[0].units = 40000 |
        .data.train = 120 | .batch = 10 | .epochs = 1 | .eval_every = 0'
    expect 0 train j.json -r here -n 3
    home 0 train j.json -r run
    [ "$(grep -c 'goes through ssh' <<<"$stderr")" -eq 1 ]
    stderr_has 'parameter servers: none, because'
    [ "$(hash_of run)" = "$(hash_of here)" ]
    once run
}

# bats test_tags=extra
@test "hosts with tunnels connect to each other, unless the user rules it out" {
    local shares=(-p balance -- "$EBSP_BUILDDIR/tests/tools/shares" -c)
    make_nat 2
    in_netns 0 ip route add "$(netns_address 1)" via "$netns_listen"
    in_netns c nft insert rule ip nat through oifname != inside accept
    bg log "${at_home[@]}" "$EBSP" run -r auto --ssh "$sshd_client" \
        --hosts "$nat_hosts" "${shares[@]}" 100000 1000
    run=$!
    wait_for auto/log 'is connected to'
    wait_for auto/hosts.json null
    kill "$run"
    finish "$run"
    json_true auto/hosts.json '[.. | nulls] | length == 2'
    home 0 run -r always --tunnel always "${shares[@]}" 50 1000
    home 0 run -r plain --insecure "${shares[@]}" 50 1000
    run -1 grep -E 'is connected to|cannot reach' always/log plain/log
    run -1 grep ebsp-reached auto/log plain/log
}

# bats test_tags=extra
@test "a program's output and its failure arrive through a tunnel" {
    make_nat 1
    home 0 run -r run -- sh -c 'seq 20000; exec ./client pad=500000 epochs=1'
    [ "$(grep -x '[0-9][0-9]*' <<<"$output" | cksum)" = "$(seq 20000 | cksum)" ]
    once run
    home 1 run -r failed --on-worker-loss abort -- ./client fail=2
    stderr_has 'Error: as asked'
}

@test "check names the hosts that need a tunnel, and measures it" {
    make_nat 1
    home 0 check j.json --json
    echo "$output" >check.json
    json_true check.json '[.hosts[].tunnel] == [false, true] and
        .links[0].measured and any(.hosts[1].findings[]; .subject == "tunnel")'
    home 5 train j.json -r run --tunnel never --on-worker-loss abort
}

@test "what needs links between hosts is refused before the start" {
    make_nat 1
    nat_hosts+=,local
    home 5 train j.json -r run -p gossip
    stderr_has 'must connect to each other for a policy without a server'
    home 5 train j.json -r run --servers 2
    stderr_has 'must connect to each other for parameter servers'
    home 5 run -r run --ddp -- python3 train.py
    stderr_has '10.77.1.2 has no direct way to this machine, but'
    nat_hosts=${nat_hosts%,local}
    home 5 train j.json -r run -p gossip -n 2 --invite invitation
    stderr_has 'must connect to each other for a policy without a server'
    [ ! -e run ]
    expect 2 train j.json --tunnel sometimes
}

# bats test_tags=slow
@test "peers on a single host need no links, and check refuses those on two" {
    make_nat 2
    home 5 check j.json -p gossip
    stdout_has 'peers: it has no direct way to this machine'
    nat_hosts=$(netns_address 0):3
    home 0 train j.json -r run -p gossip
}

# bats test_tags=slow
@test "a worker reconnects, is replaced after each kill, and a host is added" {
    local n=1 victim
    make_nat 2
    nat_hosts=$(netns_address 0),local
    start_run --max-restarts 10 --max-workers 3 -p asp
    cut_off 0
    within 20 has_had 0 join 2
    works 0
    [ "$(count_of 0 lost)" -eq 0 ]
    for victim in '0 join-from-stdin' '0 ^ebsp-session' 'home worker.--session'; do
        kill -KILL "$(find_process "${victim%% *}" "${victim#* }")"
        within 60 has_had 0 hello $((++n + 1))
        works 0
    done
    expect 0 ctl run add-worker "$(netns_address 1)"
    works 2
    expect 0 ctl run stop
    ends_with 0
    [ "$(grep -c 'goes through ssh' log)" -eq 1 ]
    expect 0 chaos --check run
    stdout_has "at most once" # the run was stopped within its epoch
}

# bats test_tags=slow
@test "nothing outlives a killed coordinator, and --supervise takes new tunnels" {
    make_nat 2
    start_run --supervise --set checkpoint_every=1
    kill -STOP "$(find_process 1 join-from-stdin)"
    kill -KILL "$(pgrep -P "$run")"
    within 60 has_had 1 hello 2
    works 1
    kill -STOP "$(find_process 0 join-from-stdin)"
    kill -KILL "$(pgrep -P "$run")" "$run"
    within 20 nat_is_empty
}

# bats test_tags=slow
@test "a tunnel outlasts a cable that is pulled out" {
    make_nat 2
    start_run --set 'faults={"min_silence": 1, "max_silence": 4, "rejoin": 60}'
    works 1
    netns_down 1
    within 30 has_had 1 leave 1
    netns_up 1
    in_netns 1 ip route replace default via "$netns_listen"
    works 1
    expect 0 ctl run stop
    ends_with 0
    json_true run/summary.json '.per_worker[1].restarts == 0'
    expect 0 chaos --check run
    stdout_has "at most once" # the run was stopped within its epoch
}

# bats test_tags=slow,alone
@test "a push that takes longer than the limit of silence loses no worker" {
    make_nat 1
    netns_rate 0 2mbit
    home 0 run -r run --set 'faults={"min_silence": 2, "max_silence": 2}' \
        -- ./client pad=300000 epochs=1 samples=8
    run ! grep '"event":"\(lost\|leave\)".*silen' run/events.jsonl
    [ "$(count_of 0 hello)" -eq 1 ]
}

@test "another user of the host cannot take the tunnel" {
    local port
    make_nat 1
    start_run
    port=$(in_netns 0 ss -Hltn src 127.0.0.1 | grep -o '127.0.0.1:[0-9]*')
    bg stranger nsenter --net="/proc/$(netns_pid 0)/ns/net" -- \
        setpriv --reuid 65534 bash -c \
        'exec <>"/dev/tcp/127.0.0.1/$0"; echo waiting; wc -c' "${port#*:}"
    wait_for stranger waiting
    cut_off 0
    finish $!
    [ "$(tail -n 1 stranger)" = 0 ] # the coordinator would send a CHALLENGE
    works 0
    expect 0 ctl run stop
    ends_with 0
}

# bats test_tags=extra
@test "a host behind a jump host needs no --listen" {
    need_sshd
    start_sshd 127.0.0.1 127.0.0.2
    cat >>"$sshd_dir/ssh_config" <<END
Host inner.invalid
    HostName 127.0.0.2
    ProxyJump 127.0.0.1
$(sshd_client_config | tail -n +2)
END
    expect 0 train j.json -r run --ssh "$sshd_client" --hosts inner.invalid \
        --tls always
    stderr_has 'inner.invalid has no direct way'
}

# bats test_tags=slow
@test "the commands of ebsp-guide(7) for a machine with ssh run" {
    local command
    use_python
    requires "$python" -c 'import torch'
    make_nat 1
    rm "$sshd_dir/bin/ebsp"
    mkdir bin
    printf '#!/bin/sh\nexec %s -F %s "$@"\n' "$(type -P ssh)" \
        "$sshd_dir/ssh_config" >bin/ssh
    chmod +x bin/ssh
    ln -s "$python" bin/python3
    ln -s "$python" "$sshd_dir/bin/python3"
    ln -s "$EBSP" bin
    mkdir project
    cp "$EBSP_SRCDIR/examples/unchanged.py" project/train.py
    printf 'Host gpu\n    HostName %s\n' "$(netns_address 0)" >>"$sshd_dir/ssh_config"
    sshd_client_config gpu >>"$sshd_dir/ssh_config"
    perl -ne 's/\\\n/<>/e; print if s/^    home\$ //' \
        "$EBSP_SRCDIR/man/ebsp-guide.7.pod" >all
    # The later ones need data and models.  readme.bats has --send-env with PyTorch.
    head -n 2 all | sed 's/--send-env/--send-ebsp/' >commands
    while IFS= read -r command; do
        env -u PYTHONPATH -u EBSP_LIBRARY PATH="$PWD/bin:$PATH" "${at_home[@]}" \
            bash -euc "cd project; $command" </dev/null
    done <commands
    # The faster of the two workers may have become the lead.
    [ -s project/model.pt ] || [ -s project/second/files/gpu/model.pt ]
    json_true project/second/summary.json '.per_worker | length == 2'
}
