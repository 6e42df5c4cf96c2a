#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# The recipe of ebsp-join(1) for two machines behind NAT.
# shellcheck disable=SC2154,SC2034 # variables of the loaded files
load ebsp
load python
load program
load ../tools/sshd
load ../tools/netns

# The machine "c" is the middle one, and 0 and 1 are the routers of two homes.
home=()

teardown() {
    local holder
    for holder in "${home[@]}"; do # the ssh in the background
        mapfile -t -O "${#pids[@]}" pids < <(pgrep --ns "$holder" --nslist net)
    done
    sshd_teardown
}

# make_home I: a PC behind that router.  Both PCs have the same address.
make_home() {
    netns_hold
    home[$1]=${netns_holders[-1]}
    unset 'netns_holders[-1]'
    in_netns "$1" ip link add lan up type veth peer name lan netns "${home[$1]}"
    in_netns "$1" ip address add 192.168.1.1/24 dev lan
    in_netns "$1" sysctl -qw net.ipv4.ip_forward=1
    in_netns "$1" nft 'table ip router {
        chain out { type nat hook postrouting priority 100; oifname cable masquerade; }
        chain in { type filter hook forward priority 0; iifname cable ct state new drop; }
    }'
    nsenter -t "${home[$1]}" -n sh -ec 'ip address add 192.168.1.2/24 dev lan
        ip link set lan up; ip route add default via 192.168.1.1'
    mkdir "pc$1"
    cp "$EBSP_SRCDIR/examples/softmax.py" "pc$1/train.py"
}

# types I: that PC runs its block of the page in the background.
types() {
    perl -00 -ne '$on = /Two machines behind NAT/ if /^=head/;
        print if $on && /^ / && $n++ == '"$1" "$EBSP_SRCDIR/man/ebsp-join.1.pod" >"typed$1"
    bg "log$1" nsenter -t "${home[$1]}" -n env -C "pc$1" bash -e "../typed$1"
}

# bats test_tags=extra
@test "two PCs behind NAT train together through an ordinary sshd" {
    local run
    need_sshd
    need_netns
    requires command -v nft
    make_netns 2
    make_home 0
    make_home 1
    start_sshd --netns "$(netns_pid c)" "$netns_listen"
    sed -i "s/^Host .*/Host middle\n HostName $netns_listen/" "$sshd_dir/ssh_config"
    printf '#!/bin/sh\nexec %s -F %s "$@"\n' "$(type -P ssh)" "$sshd_dir/ssh_config" \
        >"$sshd_dir/bin/ssh"
    chmod +x "$sshd_dir/bin/ssh"
    python_in_path
    PATH=$sshd_dir/bin:$PATH

    types 0
    run=$!
    wait_for log0 'on a machine with a copy'
    cp pc0/invitation pc1
    types 1
    finish $!
    cat log0 log1
    [ "$status" -eq 0 ]
    ends_with 0
    grep -q 'training: 2 workers' log0
    json_true pc0/runs/*/summary.json '[.per_worker[].iterations > 0] == [true, true]'
    expect 0 chaos --check pc0/runs/*
}
