#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Whoever computes the mini-batches of a planned window, the model stays the same.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

# Passes of this length are worth a question to the coordinator.
script_lockstep_times 500+0

# plans 'LOOP VARIATION...' OPTION...: the lead ends with the model of the script alone.
plans() {
    needs torch
    rm -rf run passed-* trained
    # shellcheck disable=SC2086 # several words
    expect 0 run -r run -n 2 -p balance:leave_out=0 "${@:2}" -- \
        "$python" "$programs/planned.py" $1
    json_true run/summary.json '.verdict.result == "same"'
    [ -e passed-0 ]
    expect 0 chaos --check run
    stdout_has "150 were drawn, 150 applied and 0 dropped"
    expect 0 replay run
}

# gives_back LOOP: worker 1 goes on after the window that it cannot hold.
gives_back() {
    local pass
    need_newest_python
    for pass in "${@:2}"; do
        plans "$1 $pass" --on-worker-loss abort
        grep -q 'worker 1 .* no memory' run/log
        jq_true -s 'any(.event == "push" and .rank == 1 and .iteration > 9 and
            .samples > 0)' run/events.jsonl
    done
}

# bats test_tags=extra
@test "a free worker takes over from one that stalls, before any speed is known" {
    real_times
    plans "own_loop stall"
    jq_true -s 'map(select(.event == "push" and .iteration == 1)) |
        sort_by(.rank) | map(.samples) == [7, 1]' run/events.jsonl
}

# bats test_tags=extra
@test "a loader that is random loads nothing twice, and one may have processes" {
    script_lockstep_times 500+0 1700+0
    plans "own_loop random"
    have_passed 2
    plans "own_loop processes"
}

# bats test_tags=extra
@test "what a lost worker has taken or offered counts once" {
    plans "own_loop die" -n 3 --on-worker-loss drop
    json_true run/summary.json '.workers_lost == 1'
}

# bats test_tags=extra
@test "the Trainer gives back a text on which its backward pass lacks memory" {
    gives_back hugging_face 'backward scaled'
}

# bats test_tags=extra
@test "both trainers give back a text that is too long, in either pass" {
    gives_back hugging_face 'forward scaled'
    gives_back lightning forward backward
}

# bats test_tags=extra
@test "a loop of one's own gets a limit of size, and none of samples" {
    plans "own_loop forward"
    grep -q 'worker 1 .* no memory' run/log
    run -1 grep -e --max-batch run/log
}
