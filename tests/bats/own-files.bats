#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# A worker sees the files that its script would see alone at that step.
# shellcheck disable=SC2154,SC2034,SC2030,SC2031 # variables of the loaded files
load ebsp
load python
load jobs
load loops

loops=own_files.py
verdict="as the script alone"

list_files() { find "$1" -printf '%P\n' | sed -E 's/[0-9]{19}/CLOCK/' | sort; }
has_files_of_script() { diff <(list_files alone-kept) <(list_files out-kept); }

comes_late() {
    local step=8
    export EPOCHS=24
    alone
    script_shares 1:1
    hold "$step"
    bg log ebsp run -r run -n 1 -p "$restless" --on-worker-loss abort "${command[@]}"
    run=$!
    held 0
    expect 0 ctl run add-worker local
    while_running grep -q 'rank=1 waits to enter' run/log
    until has_had 1 ready 1; do
        hold $((++step))
        held 0
    done
    release
    ends_as_alone
    has_files_of_script
    [ "$(samples_of 1)" -gt 0 ]
}

@test "a late worker sees none of the lead's checkpoints, and then loads the lead's best one" {
    comes_late
}

# bats test_tags=extra
@test "so does a replacement" {
    replaces ""
    has_files_of_script
    json_true run/summary.json '[.per_worker[].restarts] == [0, 1]'
}

# bats test_tags=extra
@test "a late worker leaves one folder and one set of samples that the clock has named" {
    export CLOCK=1
    comes_late
}

# bats test_tags=extra
@test "a resumed lead sees none that it has saved after the run's checkpoint" {
    local step=8
    export EPOCHS=24
    begin 2 ""
    bg ctl.log ebsp ctl run checkpoint
    until grep -q '"event":"checkpoint"' run/events.jsonl; do
        hold $((++step))
        held 0 1
    done
    hold $((step + 7))
    held 0 1
    kill -KILL "$run" "$(pid_of 0)" "$(pid_of 1)"
    finish "$run"
    release
    bg log ebsp run --resume run --on-worker-loss abort
    run=$!
    verdict="" ends_as_alone
    has_files_of_script
}

# bats test_tags=extra
@test "workers that are dealt steps see only their own checkpoints" {
    export DEALT=1
    alone
    expect 0 run -r run -n 2 -p bsp --on-worker-loss abort "${command[@]}"
    has_files_of_script
}
