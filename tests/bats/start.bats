#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# The start of a run on hosts with bad paths and names.
# shellcheck disable=SC2016,SC2154 # scripts; variables of the loaded files
load ebsp
load jobs
load program
load ../tools/sshd
load ../tools/netns

# The coordinator is on the machine "c", and $host is machine 0.
setup() {
    program_setup
    need_sshd
    need_netns
    requires command -v nft
    make_netns 1
    host=$(netns_address 0)
    at_home=(nsenter --net="/proc/$(netns_pid c)/ns/net" --)
    blobs_job job.json 'del(.workers)'
}
teardown() { sshd_teardown; }

# These few algorithms let ssh log in with small packets.
start_host() {
    start_sshd --netns "$(netns_pid 0)" "$host"
    printf ' %s\n' 'KexAlgorithms curve25519-sha256' 'Ciphers aes128-ctr' \
        'MACs hmac-sha2-256' 'HostKeyAlgorithms ssh-ed25519' >>"$sshd_dir/ssh_config"
}

# drop 0|c MATCH: that machine does not get such packets.
drop() {
    in_netns "$1" nft "table inet bad { chain in {
        type filter hook input priority 0; iifname != lo $2 drop; }; }"
}
large='meta length > 1400'

# begin COMMAND ARG...: in the background, with the process id $run.
begin() {
    bg log "${at_home[@]}" "$EBSP" "$1" --ssh "$sshd_client" --hosts "$host" "${@:2}"
    run=$!
}

# names CAUSE: the host is named before ten seconds, by the run's own count, and
# with this cause.
names() {
    wait_for log "waiting [0-9]* s for .*$host.*$1" 20
    grep -q "waiting [0-9] s for .*$host" log
}

host_is_empty() { [ -z "$(sshd_sessions)" ]; }

# gives_up STATUS: the run ends and blames the path, and the host cleans itself.
gives_up() {
    names 'long line does not come back.*MTU'
    ends_with "$1"
    grep -q 'long line does not come back.*MTU' <(grep -v waiting log)
    within 30 host_is_empty
}

@test "a host that gets no large packets is named with the cause, and waited for once" {
    start_host
    drop 0 "$large"
    "${at_home[@]}" ssh -F "$sshd_dir/ssh_config" "$host" true
    EBSP_TEST_SECOND=300 begin run -r run -p balance -- ./client
    names 'long line does not come back.*MTU'
    ends_with 3
    grep -q "worker 0: $host: given up after 15 s: .*MTU" log
    [ "$(grep -c 'Accepted publickey' "$sshd_dir/0.log")" -eq 2 ]
    # What has stayed there would end by itself, as the next cases show.
    mapfile -t -O "${#pids[@]}" pids < <(sshd_sessions)
}

# bats test_tags=extra
@test "a worker that gets no join ends by itself, and its sshd with it" {
    start_host
    drop 0 "$large"
    begin train job.json -r run
    gives_up 3
}

# bats test_tags=extra
@test "a host that sends no large packets is named by ebsp check" {
    start_host
    drop c "$large"
    begin check job.json
    gives_up 5
}

# bats test_tags=extra
@test "a folder is not sent on a path that drops large packets" {
    start_host
    drop 0 "$large"
    mkdir project
    begin run --send project --chdir project -- true
    gives_up 3
}

# bats test_tags=extra
@test "ebsp is not sent on a path that drops large packets" {
    start_host
    drop 0 "$large"
    begin train job.json --send-ebsp
    gives_up 3
}

# bats test_tags=extra
@test "a key exchange that loses its large packets is named" {
    start_sshd --netns "$(netns_pid 0)" "$host"
    drop 0 'meta length > 600'
    begin run -p balance -- ./client
    names 'no greeting yet.*MTU'
}

# bats test_tags=extra
@test "a host that drops all packets is named by ebsp check" {
    start_host
    drop 0 ''
    begin check job.json
    names 'is the host down'
    ends_with 5
}

# bats test_tags=extra
@test "a login that hangs is named, also under -v" {
    sshd_extra='ForceCommand cat >/dev/null' start_host
    begin train job.json -v
    names 'does its login hang'
}

# bats test_tags=extra
@test "a lookup that hangs is named" {
    start_host
    mkfifo answer
    printf 'Host slow\n HostName %s\nMatch exec "cat answer"\n' "$host" >"$sshd_dir/ssh_config"
    host=slow
    begin train job.json
    names 'its address is being looked up'
    : >answer
}

# stands_still 0|c: only the worker's own connection loses its large packets on
# the way to this machine.
stands_still() {
    start_host
    drop "$1" "tcp sport != { 1, $sshd_port } tcp dport != { 1, $sshd_port } $large"
    blobs_job job.json 'del(.workers) | .layers[0].units = 64'
    begin train job.json
    wait_for log "worker 0 ($host): its connection stands still.*MTU" 15
    kill -KILL "$run"
}
# bats test_tags=extra
@test "a connection that brings no large packets to a worker is named" { stands_still 0; }
# bats test_tags=extra
@test "a connection that brings no large packets from a worker is named" { stands_still c; }

# as_debian NAME COMMAND: writes ./NAME, which runs the command on a machine that
# knows only its own name, as 127.0.1.1.
as_debian() {
    printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$1" >"$1.hosts"
    cat >"$1" <<END
#!/bin/sh
exec unshare -mu sh -ec 'hostname $1; mount --bind $PWD/$1.hosts /etc/hosts; exec "\$@"' - $2 "\$@"
END
    chmod +x "$1"
}

# The coordinator knows the host by its name "far", or by an alias of ssh.
start_debians() {
    as_debian far "$sshd_program"
    as_debian near "${at_home[*]} $EBSP"
    echo "$host far" >>near.hosts
    sshd_program=$PWD/far start_host
    sed -i "s/^Host .*/Host far alias\n HostName $host/" "$sshd_dir/ssh_config"
}

# ranks_see HOSTS ARG...: $output has the address and interface of each rank.
ranks_see() {
    rm -f rank?
    run -3 ./near run --ddp --ssh "$sshd_client" --hosts "$@" -- sh -c '
        echo "$MASTER_ADDR $GLOO_SOCKET_IFNAME$EBSP_MASTER" >rank$RANK
        until [ -s rank0 ] && [ -s rank1 ]; do sleep 0.05; done'
    output=$(paste -d , rank0 rank1)
    echo "$output"
}

@test "each rank of --ddp gets its own interface, unless the user has chosen one" {
    start_debians
    ranks_see local,far
    [ "$output" = "$netns_listen to0,$netns_listen cable" ]
    ranks_see alias,local
    [ "$output" = "$host cable,$host to0" ]
    GLOO_SOCKET_IFNAME=mine ranks_see far,local
    [ "$output" = "far cable,far mine" ]
    ranks_see local,far --env GLOO_SOCKET_IFNAME=all --env MASTER_ADDR=named
    [ "$output" = "named all,named all" ]
    ranks_see far:2
    [ "$output" = "127.0.0.1 ,127.0.0.1 " ]
}

# bats test_tags=extra
@test "--ddp trains on hosts whose own names resolve to 127.0.1.1" {
    use_python
    requires "$python" -c 'import torch'
    start_debians
    OMP_NUM_THREADS=1 run -0 ./near run --ddp --ssh "$sshd_client" --hosts far,local -- \
        "$python" "$EBSP_SRCDIR/tests/python/ddp.py" got
}
