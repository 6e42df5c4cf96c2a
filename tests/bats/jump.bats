#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Hosts behind a jump host: real sshds on the loopback, each with its own limit
# of logins that have begun (MaxStartups).
load ebsp
load jobs
load ../tools/sshd

setup() {
    need_sshd
    ebsp_setup
    blobs_job job.json '.epochs = 1'
}
teardown() { sshd_teardown; }

# start_cluster MAX N: N hosts from 127.0.0.2 on behind 127.0.0.1, whose sshd
# lets MAX clients begin to log in; sets $hosts.
start_cluster() {
    local max=$1 nodes
    mapfile -t nodes < <(seq -f '127.0.0.%g' 2 "$(($2 + 1))")
    sshd_max_startups=$max:100:$max start_sshd 127.0.0.1
    start_sshd "${nodes[@]}"
    printf '%s\n' "Host ${nodes[*]}" '    ProxyJump 127.0.0.1' \
        >>"$sshd_dir/ssh_config"
    hosts=$(IFS=, && echo "${nodes[*]}")
}

jump_train() {
    run_ebsp train job.json -r run --ssh "$sshd_client" --hosts "$hosts" "$@"
}

refusals() { grep -ci 'drop connection .* MaxStartups' "$sshd_dir/0.log"; }

# bats test_tags=extra
@test "16 hosts behind one jump host: it is never asked for too much" {
    start_cluster 9 16
    jump_train
    [ "$status" -eq 0 ]
    [ "$(grep -c 'Accepted publickey' "$sshd_dir/0.log")" -eq 16 ]
    [ "$(refusals)" -eq 0 ]
}

# bats test_tags=extra
@test "a jump host that takes two logins at a time is asked again" {
    start_cluster 2 6
    jump_train
    [ "$status" -eq 0 ]
    [ "$(refusals)" -ge 1 ]
    grep -q 'sshd refuses the connection, next try in 0.5 s' run/log
}

# second_ssh: process ids of what ssh runs for the jump host.
second_ssh() { pgrep -f -- "-F $sshd_dir/ssh_config -W "; }
no_second_ssh() { ! second_ssh >/dev/null; }

@test "nothing is asked on the way to a jump host" {
    start_cluster 9 1
    sed -i 's/^\(AuthenticationMethods\).*/\1 password/' "$sshd_dir/0.conf"
    kill -HUP "${sshd_pids[0]}"
    within 20 sshd_listens 0 2 # it does so again
    jump_train
    [ "$status" -eq 6 ]
    stderr_has 'must work without a password'
    run ! grep 'Failed password' "$sshd_dir/0.log" # another program's text
}

# bats test_tags=alone
@test "a jump host that does not answer is given up, and named" {
    local began=$SECONDS
    start_cluster 9 1
    kill -STOP "${sshd_pids[0]}"
    jump_train --max-restarts 0
    [ "$status" -eq 5 ] || [ "$status" -eq 8 ]
    stderr_has "Connection to 127.0.0.1 port"
    ((SECONDS - began < 40 * ${EBSP_TEST_PATIENCE:-1}))
}

@test "no ssh to a jump host outlives the coordinator" {
    start_cluster 9 1
    kill -STOP "${sshd_pids[0]}"
    bg log ebsp train job.json -r run --ssh "$sshd_client" --hosts "$hosts"
    within 20 second_ssh
    kill -KILL "$!"
    within 5 no_second_ssh
}

@test "the ssh to a jump host does not start once the coordinator has ended" {
    local ended
    ended=$(sh -c 'echo $$')
    # shellcheck disable=SC2016 # for the inner shell
    EBSP_JUMP_SSH=true run ! bash -c 'exec -a "$0" "$1" -W host:22' \
        "/proc/$ended/exe" "$EBSP_BUILDDIR/ebsp"
    [[ $output == *"the run that has started ssh has ended"* ]]
}
