#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live,plain
# A script trains on a desktop, an ssh host and a joiner while faults of all
# kinds strike: tests/python/soak.py.  EBSP_TEST_SEED=n chooses other faults.
# shellcheck disable=SC2154 # the variables of the files that are loaded
load ebsp
load python
real_times
load ../tools/netns
load ../tools/sshd

teardown() { sshd_teardown; }

# make_disk: a small file system that only the process $disk has mounted.
make_disk() {
    requires unshare -m true
    mkdir disk
    bg disk.log setpriv --pdeathsig KILL unshare -m sh -c \
        'mount -t tmpfs -o size=8m none disk; echo "status $?"; exec sleep infinity'
    disk=$!
    wait_for disk.log status
    grep -q 'status 0' disk.log || skip "no tmpfs can be mounted here"
}

# make_shortcut: the host and the laptop get a cable of their own.  Those of the
# desktop become slow, so the host makes the sums.
make_shortcut() {
    local i
    in_netns 0 ip link add shortcut type veth peer name shortcut netns "$(netns_pid 1)"
    for i in 0 1; do
        in_netns $i ip address add "$(netns_address $i)" \
            peer "$(netns_address $((1 - i)))" dev shortcut
        in_netns $i ip link set shortcut up
        netns_rate $i 20mbit
    done
}

# soak OPTION...
soak() {
    needs torch
    requires command -v git
    need_netns
    need_sshd
    make_netns 2
    make_shortcut
    start_sshd --netns "$(netns_pid 0)" "$(netns_address 0)"
    make_disk
    EBSP_TEST_SECOND=300 "$python" -u "$programs/soak.py" \
        --seed "${EBSP_TEST_SEED:-1}" --python "$python" --disk "$disk" \
        --desktop "$(netns_pid c)" --listen "$netns_listen" \
        --host "$(netns_pid 0)" --address "$(netns_address 0)" \
        --sshd "${sshd_pids[0]}" --ssh "$sshd_client" \
        --laptop "$(netns_pid 1)" "$@" 3>&- 4>&-
}

# bats test_tags=extra
@test "a run on three machines outlives a kill, an outage and a crash" {
    soak --kinds kill outage crash
}

# bats test_tags=extra
@test "a run on three machines outlives dead ssh connections and a new address" {
    soak --kinds ssh address ssh
}

# bats test_tags=slow
@test "a run on three machines outlives faults in the middle of sums" {
    EBSP_TEST_SEED=${EBSP_TEST_SEED:-3} soak --kinds sum sum sum # each of the three
}

# bats test_tags=slow
@test "a run on three machines outlives faults of all kinds" {
    soak
}
