#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# The direct connections between agents in lockstep, and the rates of their hosts.
# shellcheck disable=SC2154,SC2034 # variables of the loaded files
load ebsp
load jobs
load program
load join
load routes
load ../tools/netns

program=("$EBSP_BUILDDIR/tests/tools/shares" 6)

# logs VERB A B: waits for that line about the two ranks, in either order.
logs() { wait_for run/log "links: worker [$2$3] ([^ ]*) $1 worker [$2$3] " 60; }

has_no_port() { [ -z "$(in_netns "$1" ss -Hltn)" ]; }

@test "the workers of one machine make no survey" {
    expect 0 run -r run -n 2 -p balance --transport tcp -- "${program[@]}"
    run ! grep 'links:' run/log
}

# bats test_tags=extra
@test "joiners connect their own workers and dial hosts, but not each other" {
    need_netns
    machines 0 1 0
    start -n 4 --invite invitation
    wait_for log 'on a machine with a copy'
    bg one.log in_netns 2 "$EBSP" join invitation -n 2 -- "${program[@]}"
    logs 'is connected to' 1 2
    bg two.log in_netns 2 "$EBSP" join invitation -n 1 -- "${program[@]}"
    logs 'is connected to' 0 1
    logs 'is connected to' 0 3
    held 0 1 2 3
    release
    ends_with 0
    run ! grep -E 'links: worker [03] .* worker [12] |links: .*\) .* worker 3 ' run/log
}

# bats test_tags=extra
@test "the next member takes the place of a lost head, and no port stays open" {
    need_netns
    machines 1 2 1
    start --on-worker-loss drop --tunnel never # one in reserve would have a port
    held 0 1 2 3
    kill -KILL "$(pid_of 1)"
    logs 'is connected to' 2 3
    within 20 has_no_port 1
    within 20 has_no_port 2
    release
    ends_with 0
}

# bats test_tags=extra
@test "hosts train behind a firewall, connect when it opens, and notice silence" {
    need_netns
    machines 1 1 1
    rule add 1 2
    start
    held 0 1 2
    logs 'cannot reach' 1 2
    rule delete 1 2
    logs 'is connected to' 1 2
    rule add 1 2
    wait_for run/log 'links: .* has lost .*: no sign of life' 60
    release
    ends_with 0
}
