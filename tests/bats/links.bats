#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Parameter servers and decentralized policies need hosts that reach each other.
# Machines are network namespaces, of which each reaches the coordinator.
load ebsp
load jobs
load ../tools/sshd
load ../tools/netns

# Parameters of more than 1 MiB: "auto" is a server on each host.
setup() {
    ebsp_setup
    need_netns
    need_sshd
    blobs_job j.json '.layers[0].units = 40000 | .data.train = 120 |
        .batch = 10 | .epochs = 1 | .eval_every = 0 | del(.workers)'
}
teardown() { sshd_teardown; }

# machines N: with an sshd in each; sets $hosts.
machines() {
    local i
    make_netns "$1"
    hosts=
    for ((i = 0; i < $1; i++)); do
        start_sshd --netns "$(netns_pid "$i")" "$(netns_address "$i")"
        hosts+=${hosts:+,}$(netns_address "$i")
    done
}

# join_netns I K: the two reach each other, by way of the coordinator.
join_netns() {
    in_netns c sysctl -qw net.ipv4.ip_forward=1
    in_netns "$1" ip route replace "$(netns_address "$2")" via "$netns_listen"
    in_netns "$2" ip route replace "$(netns_address "$1")" via "$netns_listen"
}

# coordinator COMMAND ARG...: on these hosts.
coordinator() {
    run --separate-stderr in_netns c "$EBSP" "$1" j.json --hosts "$hosts" \
        --ssh "$sshd_client" "${@:2}"
    echo "$stderr" # shown when the test fails
}

servers_are() { # N: of run/
    [ "$(grep -c 'servers.*server=.*address=' run/log)" -eq "$1" ]
}

# bats test_tags=extra
@test "hosts that reach each other have a server each, and check agrees" {
    machines 2
    join_netns 0 1
    coordinator check --json
    [ "$status" -eq 0 ]
    [[ $output != *'parameter server on'* ]]
    coordinator train -r run
    [ "$status" -eq 0 ]
    [[ $stderr != *'parameter servers:'* ]]
    servers_are 2
}

# bats test_tags=slow
@test "a run and its resume go on when the cable of a host with a server is pulled" {
    machines 3
    join_netns 0 1
    join_netns 0 2
    join_netns 1 2
    bg log in_netns c "$EBSP" train j.json -r run --hosts "$hosts" \
        --ssh "$sshd_client" --epochs 100000 --pace 200
    train=$!
    wait_for run/events.jsonl '"event":"commit"' 60
    netns_down 1
    wait_for log 'the run goes on from' 120
    expect 0 ctl run stop --wait
    finish "$train"
    [ "$status" -eq 0 ]
    json_true run/summary.json '(.servers | length) == 2'
    in_netns c "$EBSP" train --resume run --ssh "$sshd_client" --max-seconds 1
    json_true run/summary.json '(.servers | length) == 2'
    # The worker that was cut off waits for its coordinator, until a resume ends it.
    netns_up 1
    in_netns c "$EBSP" train --resume run --ssh "$sshd_client" --max-seconds 1
    grep 'an earlier worker of this run was still waiting on its host' run/log
    within 180 no_leftovers
}

# bats test_tags=slow
@test "peers begin without a host that is lost just before their links are tried" {
    machines 2
    join_netns 0 1
    cat >late <<END
#!/bin/sh
case "\$*" in *$(netns_address 0)*)
    while [ -e run ] && [ ! -e go ]; do sleep 0.05; done ;;
esac
exec $sshd_client "\$@"
END
    chmod +x late
    bg log in_netns c "$EBSP" train j.json -r run --hosts "$hosts" --ssh ./late -p gossip
    train=$!
    wait_for run/events.jsonl '"event":"ready","rank":1' 60
    netns_down 1
    kill -KILL "$(sed -n 's/.* ready rank=1 .* pid=\([0-9]*\) .*/\1/p' run/log)"
    touch go
    within 120 test -e run/summary.json
    finish "$train"
    cat log
    [ "$status" -eq 0 ]
}

@test "a firewall between two hosts: auto uses no servers, and reports it" {
    machines 2
    coordinator check
    [ "$status" -eq 0 ]
    stdout_has 'servers: workers cannot connect to a parameter server on'
    coordinator train -r run
    [ "$status" -eq 0 ]
    stderr_has 'note: parameter servers: 0 of 2 hosts: 10.77.'
    servers_are 0
}

# bats test_tags=extra
@test "a number of servers that cannot work names the closed link" {
    machines 2
    coordinator check --set servers=2
    [ "$status" -eq 5 ]
    coordinator train -r run --servers 2
    [ "$status" -eq 5 ]
    [[ $stderr =~ 'parameter servers: '10.77.[12].2' cannot connect to '10.77 ]]
    stderr_has '--servers 0'
}

# peers_found: "VERDICT FROM TO" of each finding about links between workers.
peers_found() {
    jq -r '.hosts[].findings[] | select(.subject == "peers") |
        "\(.verdict) \(.text)"' <<<"$output" |
        sed 's/workers on //; s/cannot connect to those on //; s/:.*//'
}

# bats test_tags=extra
@test "check tries both directions between workers, and names the hosts" {
    requires command -v nft
    blobs_job j.json 'del(.workers)'
    machines 3
    join_netns 0 1
    join_netns 0 2
    join_netns 1 2
    coordinator check --json -p gossip
    [ "$status" -eq 0 ]
    [ -z "$(peers_found)" ]
    # the direction in which no speed is measured
    in_netns 0 nft 'add table ip f; add chain ip f c {
        type filter hook input priority 0; }
        add rule ip f c ip saddr 10.77.3.2 tcp flags == syn reject'
    coordinator check --json -p local:via=worker
    [ "$status" -eq 5 ]
    [ "$(peers_found)" = "error 10.77.3.2 10.77.1.2" ]
    coordinator check --json -p local
    [ "$status" -eq 0 ]
    [ "$(peers_found)" = "warning 10.77.3.2 10.77.1.2" ]
}

# nat_machine I: host I becomes a router that translates addresses; behind it is
# the machine that ssh to its address reaches.  Sets $inner, whose namespace it is.
nat_machine() {
    local outer
    requires command -v nft
    outer=$(netns_pid "$1")
    netns_hold
    inner=${netns_holders[-1]}
    unset 'netns_holders[-1]' # the last one is the coordinator's
    nsenter --net="/proc/$outer/ns/net" -- ip link add inside type veth \
        peer name cable netns "$inner"
    nsenter --net="/proc/$outer/ns/net" -- sh -c "
        ip address add 192.168.9.1/24 dev inside && ip link set inside up
        sysctl -qw net.ipv4.ip_forward=1"
    nsenter --net="/proc/$inner/ns/net" -- sh -c '
        ip address add 192.168.9.2/24 dev cable && ip link set cable up
        ip route add default via 192.168.9.1'
}

# translate I PORTS: what comes to these ports of host I goes to the inner one,
# also what that one sends.
translate() {
    in_netns "$1" nft -f - <<END
table ip nat {
    chain in {
        type nat hook prerouting priority -100;
        ip daddr $(netns_address "$1") tcp dport $2 dnat to 192.168.9.2
    }
    chain out {
        type nat hook postrouting priority 100;
        oifname "cable" masquerade
        oifname "inside" ip saddr 192.168.9.2 masquerade
    }
}
END
}

# nat_machines PORTS: two hosts that reach each other, the second behind a NAT
# that lets its sshd and PORTS through.
nat_machines() {
    make_netns 2
    join_netns 0 1
    nat_machine 1
    start_sshd --netns "$(netns_pid 0)" "$(netns_address 0)"
    start_sshd --netns "$inner" 192.168.9.2
    translate 1 "{ $sshd_port${1:+, $1} }"
    echo "[$(netns_address 1)]:$sshd_port $(<"$sshd_dir/host_key.pub")" \
        >>"$sshd_dir/known_hosts"
    sshd_client_config "$(netns_address 1)" >>"$sshd_dir/ssh_config"
    hosts=$(netns_address 0),$(netns_address 1)
}

@test "a host behind a NAT: auto does without servers" {
    nat_machines ''
    coordinator train -r run
    [ "$status" -eq 0 ]
    stderr_has "cannot connect to $(netns_address 1)"
    servers_are 0
}

# bats test_tags=extra
@test "a NAT that lets all through: a server listens on its own address" {
    nat_machines 1024-65535
    coordinator train -r run
    [ "$status" -eq 0 ]
    servers_are 2
}

# bats test_tags=alone
@test "a firewall that drops packets costs seconds, not minutes" {
    local began
    requires command -v nft
    machines 3
    join_netns 0 1
    join_netns 0 2
    join_netns 1 2
    in_netns c nft 'add table ip f; add chain ip f c {
        type filter hook forward priority 0; policy drop; }'
    began=$SECONDS
    coordinator train -r run
    [ "$status" -eq 0 ]
    stderr_has 'parameter servers: 0 of 3 hosts'
    ((SECONDS - began < 40 * ${EBSP_TEST_PATIENCE:-1}))
}
