#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Where the sums of a run in lockstep travel, by the bytes that the kernel counts on
# the cables of its hosts.  The coordinator is on machine 0.
# shellcheck disable=SC2154,SC2034 # variables of the loaded files
# shellcheck disable=SC2030,SC2031 # each case has its own $program
load ebsp
load jobs
load program
load routes
load ../tools/netns
load ../tools/sshd

STEPS=50
FLOATS=131072

setup() {
    ebsp_setup
    need_netns
    script_lockstep_times 0+0.01 0+0.015
    program=("$EBSP_BUILDDIR/tests/tools/shares" -c "$STEPS" $((FLOATS - 2)))
}
teardown() { sshd_teardown; }

# rates RATE: of all cables.  On slow ones the hosts gain by sharing the sums.
rates() {
    local i
    for ((i = 0; i < n_machines; i++)); do netns_rate $i "$1"; done
}

# start_with_joiner WORKERS: these join from the last machine.
start_with_joiner() {
    n_workers=$((n_workers + $1))
    start -n "$n_workers" --invite invitation
    wait_for log 'on a machine with a copy'
    bg joiner.log nsenter --net="$(netns_address $((n_machines - 1)))" \
        "$EBSP" join invitation -n "$1" -- "${program[@]}"
}

# agents_on I: sets $agents to the process ids of that machine's workers, by rank.
agents_on() {
    local rank pid
    agents=()
    for ((rank = 0; rank < n_workers; rank++)); do
        pid=$(pid_of $rank)
        [[ ! /proc/$pid/ns/net -ef $(netns_address "$1") ]] || agents+=("$pid")
    done
}

# count_sums I: prints the memory of that machine's sums, in percent of a vector.
count_sums() {
    local pid
    agents_on "$1"
    for pid in "${agents[@]}"; do
        find "/proc/$pid/fd" -lname '/memfd:ebsp-pulled*' -exec stat -Lc '%i %b' {} +
    done | sort -u | awk -v n=$FLOATS '{ all += $2 } END { print int(all * 12800 / n) }'
}

# count_bytes: sets sent[I], got[I] and inside[I] to what machine I has moved since
# the last call, in percent of a vector.  The last is that of its loopback.
count_bytes() {
    local i k field now
    for ((i = 0; i < n_machines; i++)); do
        while IFS=': ' read -ra field; do
            [ "${field[0]}" != cable ] || now[0]=${field[9]} now[1]=${field[1]}
            [ "${field[0]}" != lo ] || now[2]=${field[1]}
        done <<<"$(<"/proc/${netns_holders[i]}/net/dev")"
        for k in 0 1 2; do
            field[k]=$(((now[k] - counted[3 * i + k]) * 25 / FLOATS))
            counted[3 * i + k]=${now[k]}
        done
        sent[i]=${field[0]} got[i]=${field[1]} inside[i]=${field[2]}
    done
}

# settles CONDITION...: makes single steps until the bytes of three in a row meet all
# conditions.  The first steps may share the cables with measurements, and have
# another plan.
settles() {
    local step ranks all n_met=0
    all=$(printf '(%s) && ' "$@")1
    mapfile -t ranks < <(seq 0 $((n_workers - 1)))
    held "${ranks[@]}"
    count_bytes
    for ((step = $(hold_of all) + 1; step < STEPS - 10; step++)); do
        hold $step
        held "${ranks[@]}"
        count_bytes
        echo "step $step: sent ${sent[*]}, got ${got[*]}, inside ${inside[*]}"
        n_met=$((all ? n_met + 1 : 0))
        if ((n_met == 3)); then return 0; fi
    done
    cat run/log
    return 1
}

# carries I PERCENT: the condition that a cable has PERCENT of a vector each way,
# plus headers.
carries() {
    local most=$(($2 * 112 / 100 + 3))
    echo "sent[$1] >= $2 && sent[$1] <= $most && got[$1] >= $2 && got[$1] <= $most"
}

# Of three equal hosts each carries 4/3 of a vector.  One that sums alone has two.
ALL_SUM=('sent[0] < 180' 'sent[1] > 115' 'sent[2] > 115')

# ends_well MEMBERS [TOLERANCE]: so many end with the same bits, and with the line that
# the program fits alone.
ends_well() {
    rates none
    release
    ends_with 0
    cat run/log
    [ "$(grep -o 'bits -\?0x.*' run/log | uniq -c | awk '{ print $1 }')" -ge "$1" ]
    { "${program[@]}" && grep -o 'line -\?[0-9]\..*' run/log | tail -n 1; } |
        awk -v most="${2:-1e-5}" '{ print; d = ($2 - a) ^ 2 + ($3 - b) ^ 2; a = $2; b = $3 }
            END { exit !(NR == 2 && d < most ^ 2) }'
    expect 0 chaos --check run
}

has_lost_nobody() {
    run ! grep '"event":"lost"' run/events.jsonl
    run ! grep 'cut rank=' run/log
}

# ---- hosts ----

# bats test_tags=extra
@test "a host adds up its workers in shared memory, and sends one vector" {
    machines 2 2
    start
    settles "$(carries 1 100)" 'inside[0] + inside[1] < 10'
    agents_on 1
    [ "$(grep -o 'ebsp-push-[0-9a-f]*' "/proc/${agents[0]}/maps" | sort -u | wc -l)" -eq 2 ]
    ends_well 4
    has_lost_nobody
}

# bats test_tags=extra
@test "no gradient leaves the host that has all workers, and it holds one sum" {
    machines 0 3
    start
    settles "$(carries 1 0)" 'inside[1] < 10'
    [ "$(count_sums 1)" -eq 100 ]
    ends_well 3
    grep "note: the sums are made on $(netns_address 1)" log
    json_true run/summary.json '.routes | .hosts == 1 and .busiest == null and
        .roots == [{host: "'"$(netns_address 1)"'", part: 1}]'
}

@test "a joiner sends one vector for its workers, and sums for no other host" {
    machines 1 1 0
    rates 50mbit
    netns_rate 2 none
    start_with_joiner 2
    settles "$(carries 2 100)" 'inside[2] < 10'
    ends_well 4
    jq_true -s '[.[] | select(.event == "routes" and .hosts > 1) | .roots[].host]
        | length > 0 and all(startswith("joiner") | not)' run/events.jsonl
}

# bats test_tags=extra
@test "a host behind a tunnel sends one vector for its workers" {
    need_sshd
    machines 1 2
    start_sshd --netns "$(netns_pid 1)" "$(netns_address 1)"
    hold 2
    # A session of sshd lacks the variables of the holds.
    printf '#!/bin/sh\nEBSP_TEST_HOLD=%q exec %q "$@"\n' "$EBSP_TEST_HOLD" "$EBSP" >remote
    chmod +x remote
    start --tunnel always --ssh "$sshd_client" --remote-path "$PWD/remote"
    settles "$(carries 1 100)"
    ends_well 3
}

# bats test_tags=extra
@test "a host with a poor link sums nothing, even if it has the coordinator" {
    machines 1 1 1
    rates 100mbit
    netns_rate 0 10mbit
    start
    settles "$(carries 0 100)"
    ends_well 3
    json_true run/summary.json '.routes | .busiest == "local" and .rate < 2e6 and
        all(.roots[]; .host != "local")'
}

@test "two hosts that do not reach each other go through a third" {
    machines 1 1 1
    rule add 1 2
    start
    settles "$(carries 0 200)" "$(carries 1 100)" "$(carries 2 100)"
    ends_well 3
    has_lost_nobody
}

# bats test_tags=extra
@test "a path that drops full packets is never used, and the run names its hosts" {
    requires command -v nft
    real_times
    machines 1 1 1
    rates 50mbit
    in_netns 2 nft "add table ip t; add chain ip t c { type filter hook input priority 0; }
        add rule ip t c ip saddr $(netns_address 1) meta length > 1400 drop"
    start
    settles "$(carries 0 200)" "$(carries 1 100)" "$(carries 2 100)"
    hold $((STEPS - 1))
    wait_for log "; $(netns_address 1) and $(netns_address 2) have no direct connection" 60
    ends_well 3
    run ! grep 'links: .* is connected to' run/log
    has_lost_nobody
}

# narrow RATE A:B...: the router passes at most that from machine A to machine B.
narrow() {
    local pair to
    for pair in "${@:2}"; do
        to=to${pair#*:}
        if ! in_netns c tc qdisc show dev "$to" | grep -q htb; then
            netns_tc c "$to" replace root handle 1: htb
            in_netns c tc class add dev "$to" parent 1: classid 1:1 htb rate "$1"
        fi
        in_netns c tc filter add dev "$to" parent 1: protocol ip u32 \
            match ip src "$(netns_address "${pair%:*}")" flowid 1:1 || skip "needs: tc-u32"
    done
}

# bats test_tags=extra
@test "two hosts with a narrow path between them go through a third" {
    machines 1 1 1
    rates 100mbit
    narrow 10mbit 1:2 2:1
    start
    settles "$(carries 0 200)" "$(carries 1 100)" "$(carries 2 100)"
    ends_well 3
}

# bats test_tags=extra
@test "one vector travels between two sites" {
    machines 1 1 1 1
    rates 100mbit
    narrow 10mbit {0,1}:{2,3} {2,3}:{0,1}
    start
    settles "$(carries 0 200)" "$(carries 1 100)" 'sent[2] + sent[3] < 340'
    ends_well 4
    json_true run/summary.json '.routes.rate < 2e6'
}

# bats test_tags=extra
@test "a link that becomes slower is measured again, and sums no more" {
    real_times
    machines 1 1 1
    rates 100mbit
    start
    settles "${ALL_SUM[@]}"
    netns_rate 2 10mbit
    settles "$(carries 2 100)"
    grep 'links: measuring again' run/log
    ends_well 3
    has_lost_nobody
}

# bats test_tags=extra
@test "a link that becomes faster is measured again, and gets a part" {
    real_times
    machines 1 1 1
    rates 30mbit
    netns_rate 2 4mbit
    start
    settles "$(carries 2 100)"
    wait_for run/log 'links: cable' 60
    netns_rate 2 30mbit
    settles "${ALL_SUM[@]}"
    grep 'links: a link may have become faster' run/log
    ends_well 3
    has_lost_nobody
}

# ---- fewer bits ----

# bats test_tags=extra
@test "gradients of 16 bits take half the bytes" {
    machines 0 2 1
    netns_rate 0 10mbit
    program+=(-b)
    start
    settles "$(carries 0 0)" "$(carries 1 50)" "$(carries 2 50)"
    ends_well 3 0.01
    json_true run/summary.json "[.bytes_pushed, .bytes_pulled] |
        min >= $STEPS * 2 * $FLOATS"
    grep -q "\"exact_bytes\":$((2 * FLOATS))[,}]" run/events.jsonl
}

# bats test_tags=extra
@test "codecs work between hosts, in both directions" {
    machines 0 2 1
    netns_rate 0 10mbit
    start --set compress=int8 --set compress_back=int8
    settles "$(carries 0 0)" "$(carries 1 25)" "$(carries 2 25)"
    ends_well 3 0.01
}

# ---- later trainings ----

# bats test_tags=extra
@test "a second training takes the same routes" {
    machines 0 2 1
    netns_rate 0 10mbit
    program+=(-t)
    start
    settles "$(carries 0 0)" "$(carries 1 100)" 'inside[1] < 10'
    ends_well 3
    has_lost_nobody
}

# bats test_tags=extra
@test "a resumed run takes the same routes" {
    machines 1 2 1
    rates 50mbit
    start
    held 0 1 2 3
    expect 0 ctl run stop
    finish "$run"
    hold 8
    launch --resume run
    settles "${ALL_SUM[@]}" 'inside[1] < 10'
    ends_well 4
}

# ---- faults ----

# stop_halfway OPTION...: three hosts share the sums, and then all four programs have
# a part of a sum while half of their pushes is missing.  $agents are those of machine 1.
stop_halfway() {
    local rank
    machines 1 2 1
    rates 50mbit
    program+=(-w $((STEPS - 8)))
    start "$@"
    settles "${ALL_SUM[@]}"
    rates none
    release
    for rank in 0 1 2 3; do wait_for run/log "rank=$rank waiting for go"; done
    agents_on 1
}

# bats test_tags=sanitized,extra
@test "a summing host is killed in the middle of a bucket" {
    stop_halfway
    kill -KILL "${agents[@]}"
    touch go
    ends_well 2
    run ! grep 'has lost its connection to' log
}

# bats test_tags=extra
@test "the worker that sums for its host is killed in the middle of a bucket" {
    stop_halfway --on-worker-loss drop
    kill -KILL "${agents[0]}"
    touch go
    ends_well 3
}

# bats test_tags=extra
@test "a summing host is cut off in the middle of a bucket" {
    stop_halfway
    hold "$STEPS"
    netns_down 1
    touch go "${agents[@]/#/$EBSP_TEST_HOLD/silent.}"
    held 0
    grep "note: the all-reduce waits for worker . ($(netns_address 1))" log
    netns_up 1
    in_netns 1 ip route add 10.77.0.0/16 via "$netns_listen"
    ends_well 2
}

# bats test_tags=extra
@test "two hosts lose only each other in the middle of a bucket" {
    stop_halfway
    rule add 1 2
    rule add 2 1
    touch go
    ends_well 4
    grep 'links: .* has lost' run/log
    grep 'note: .* has lost its connection to .* new plan' log
    has_lost_nobody
}
