#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# The modules of a worker that is alone run without wrappers.
# shellcheck disable=SC2154,SC2034 # variables of the loaded files
load ebsp
load python
load jobs
load loops

loops=lone_loop.py
verdict='\(as the script alone\|no difference found\)$'

# begin_alone STEP: one worker is held there.
begin_alone() {
    alone lone
    script_shares 1:1
    hold "$1"
    bg log ebsp run -r run -n 1 --max-workers 2 -p "$restless" "${command[@]}"
    run=$!
    held 0
}

# wrapped_at STEP...: prints what the script has said of each.
wrapped_at() {
    local step
    for step; do sed -n "s/.*step $step wrapped: //p" log; done | xargs
}

# bats test_tags=torches
@test "the wrappers are back for an evaluation and an epoch, and a resume has the losses" {
    begin_alone 110
    kill -TERM "$run"
    finish "$run"
    [ "$(wrapped_at 0.1 0.49 0.50 0.80 1.1)" = "True False True False True" ]
    release
    bg log ebsp run --resume run
    run=$!
    ends_as_alone
}

@test "a newcomer brings the wrappers back, and gets its share" {
    local step=51
    begin_alone "$step"
    expect 0 ctl run add-worker local
    while_running grep -q 'rank=1 waits to enter' run/log
    until has_had 1 ready 1; do
        hold $((++step))
        held 0
    done
    release
    ends_as_alone
    [ "$(wrapped_at 0.49 1.80)" = "False True" ]
    [ "$(samples_of 1)" -gt 0 ]
}
