#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# The coordinator stores the journal: "The journal" in ebsp-client(3).
# shellcheck disable=SC2034,SC2154 # the variables of the files that are loaded
load ebsp
load program
load python
load ../tools/relay

# bats test_tags=sanitized
@test "the journal has only the lead's writes, and a resumed run reads it" {
    for policy in bsp balance; do
        passes 2 "journal_store.py 1" -p $policy
        cmp expected run/journal
    done
    [ "$(stat -c %a run/journal)" = "$(stat -c %a run/checkpoint-*/state.json | tail -1)" ]
    expect 0 run --resume run --set 'command[2]="2"'
    cmp expected run/journal
    [ "$(grep -ac step run/journal)" -eq 8 ]
}

# bats test_tags=sanitized
@test "writes and reads of the journal outlast a lost connection" {
    start_relay a
    touch pause
    bg log "$EBSP" run -r run -p balance "${relay_hosts[@]}" -- \
        "$python" "$programs/journal_store.py" 1
    run=$!
    while_running test -e paused
    relay a stall
    rm pause
    while_running grep -q 2 written
    relay a reset
    ends_with 0
    relay_said 'a.1 accepted'
    json_true run/summary.json '.per_worker[0].restarts == 0'
    cmp expected run/journal
    [ "$(grep -ac step run/journal)" -eq 4 ]
}
