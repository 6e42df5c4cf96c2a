#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Joiners on machines that are network namespaces, behind a router with NAT.
# shellcheck disable=SC2154,SC2034 # the variables of the files that are loaded
load ebsp
load jobs
load program
load join
load ../tools/netns

router=0 home=1

# The machine $home reaches the coordinator only through $router, which lets
# nothing in.
setup() {
    program_setup
    need_netns
    requires command -v nft
    make_netns 2
    in_netns $home ip link delete cable
    in_netns $router ip link add lan type veth peer name lan netns "$(netns_pid $home)"
    in_netns $router ip address add 192.168.7.1/24 dev lan
    in_netns $router ip link set lan up
    in_netns $home ip address add 192.168.7.2/24 dev lan
    in_netns $home ip link set lan up
    in_netns $home ip route add default via 192.168.7.1
    in_netns $router sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
    in_netns $router nft -f - 2>nft.log <<'END' || skip "no NAT here: $(<nft.log)"
table ip router {
    chain out { type nat hook postrouting priority 100; oifname cable masquerade; }
    chain in { type filter hook forward priority 0; iifname cable ct state new drop; }
}
END
    blobs_job j.json '.epochs = 5 | .eval_every = 0 | .checkpoint_every = 0'
}

# start_in I|c LOG ARG...: ebsp in the background on this machine.
start_in() { bg "$2" nsenter --net="/proc/$(netns_pid "$1")/ns/net" -- "$EBSP" "${@:3}"; }

coordinator() {
    start_in c log train "$@"
    run=$!
    wait_for log 'join at'
}
new_run() {
    hold 3
    coordinator j.json -r run --invite invitation --listen "$netns_listen" "$@"
}
joiner_at_home() { # NAME ARG...
    start_in $home "$1.log" join "${@:2}"
    joiner_pid[$1]=$!
}

# bats test_tags=extra
@test "the address of a joiner behind NAT changes in the middle" {
    new_run -n 2 --hosts local
    joiner_at_home a invitation
    works joiner1
    status_has '.joiners[0].address | startswith("10.77.1.2:")'
    in_netns $router ip address flush dev cable
    in_netns c ip address flush dev to0
    in_netns c ip address add "$netns_listen" peer 10.77.9.2 dev to0
    in_netns $router ip address add 10.77.9.2 peer "$netns_listen" dev cable
    within 40 status_has '.joiners[0].address // "" | startswith("10.77.9.2:")'
    hold 9 # a worker comes back only when its step has ended
    within 40 has_returned
    works joiner1
    status_has '(.joiners | length) == 1 and .workers[1].life == 0'
    completes a
}
has_returned() { [ "$(grep -c '"event":"ready","rank":1,' run/events.jsonl)" -ge 2 ]; }

@test "a revoked and an expired invitation admit nobody" {
    new_run -n 1
    expect 0 ctl run invite brief --expires 0.1
    expect 0 ctl run invite other
    joiner_at_home a invitation
    works joiner1
    joiner_at_home b other
    works joiner2
    expect 0 ctl run revoke invitation3
    joiner_ends b 6
    joiner_at_home b other
    joiner_ends b 6
    grep -q "invitation3 is revoked" b.log
    within 10 status_has '.invitations[1].state == "expired"'
    joiner_at_home c brief
    joiner_ends c 6
    grep -q "invitation2 is expired" c.log
    completes a
}

# bats test_tags=extra
@test "a coordinator is killed and resumed while its joiners wait" {
    new_run -n 3
    expect 0 ctl run invite single --uses 1
    joiner_at_home a single -n 2
    wait_for log joiner1@
    joiner_at_home b invitation
    works joiner2
    expect 0 ctl run checkpoint
    kill -KILL "$run"
    finish "$run"
    wait_for a.log 'refused; next try'
    wait_for b.log 'refused; next try'
    coordinator --resume run
    within 40 status_has '.phase == "training"'
    status_has '[.joiners[].state] == ["connected", "connected"]'
    completes a b
}

# bats test_tags=slow
@test "a run behind a forwarded port advertises the address of its router" {
    in_netns $router nft -f - <<'END'
flush chain ip router in
table ip router {
    chain port { type nat hook prerouting priority -100; tcp dport 4711 dnat to 192.168.7.2; }
}
END
    start_in $home log train j.json -r run -n 1 --invite invitation --advertise 10.77.1.2:4711
    run=$!
    wait_for log 'join at 10.77.1.2:4711'
    in_netns c "$EBSP" join invitation
    completes
}

# bats test_tags=extra
@test "the commands of ebsp-guide(7) for an invitation run" {
    local page=$EBSP_SRCDIR/man/ebsp-guide.7.pod desktop laptop
    mapfile -t desktop < <(sed -n 's/^    desktop\$ //p' "$page")
    mapfile -t laptop < <(sed -n 's/^    laptop\$ //p' "$page")
    [ "${#desktop[@]}" -eq 2 ]
    [ "${#laptop[@]}" -eq 1 ]
    python_in_path
    requires python3 -c 'import numpy'
    PATH=$EBSP_BUILDDIR:$PATH
    export PYTHONPATH=$EBSP_SRCDIR/python PYTHONDONTWRITEBYTECODE=1 \
        EBSP_LIBRARY=$EBSP_BUILDDIR/libebsp.so.1
    cp "$EBSP_SRCDIR/examples/softmax.py" train.py # which needs no PyTorch
    bg log nsenter --net="/proc/$(netns_pid $home)/ns/net" -- bash -c \
        "${desktop[0]/ -- / -r run -- }"
    run=$!
    wait_for log 'join at 192.168.7.2:' 60
    bash -c "${desktop[1]}" | in_netns $router bash -c "${laptop[0]}"
    ends_with 0
    expect 0 chaos --check run
    json_true run/summary.json '.per_worker | length == 2'
}
