#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# SEVERAL TRAININGS of ebsp-python(7).
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

# arrays 'DEED RANK TRAINING' OPTION...
arrays() {
    rm -rf run passed-*
    # shellcheck disable=SC2086 # several words
    expect 0 run -r run -n 2 -p balance "${@:2}" -- \
        "$python" "$programs/trainings_arrays.py" $1
}

only_cut=".reasons == [\"$UNTESTED\"]"

# equals_alone CASE...
equals_alone() {
    needs torch
    "$python" "$programs/trainings.py" "$@"
    expect 0 run -r run -n 2 -p balance:leave_out=0 --mini-batches "${way:-auto}" -- \
        "$python" "$programs/trainings.py" "$@"
    json_true run/summary.json ".verdict | ${verdict:-.result == \"same\"}"
}

# bats test_tags=extra
@test "each training has its own tensors, and such a run says why it cannot be resumed" {
    arrays ""
    have_passed 2
    json_true run/summary.json '.trainings == 3 and .samples == 480 and .setback == null'
    expect 0 replay run
    expect 0 chaos --check run
    expect 3 run --resume run
    stderr_has "the script had gone on to another training"
}

@test "a run with parameter servers goes on without them" {
    arrays "" --servers 2
    have_passed 2
    stderr_has "serve only the first training"
}

# bats test_tags=extra
@test "a worker that chooses another model is removed, in any training" {
    local training
    for training in 1 2; do
        arrays "differs 1 $training"
        stderr_has "is removed: its script has chosen another training: its tensor 0"
        [ "$(echo passed-*)" = passed-0 ]
    done
}

@test "the run goes on without a worker or a lead that is lost after a later training" {
    local rank
    for rank in 0 1; do
        arrays "dies $rank 3"
        [[ $stderr != *"starting it again"* ]]
        [ "$(echo passed-*)" = "passed-$((1 - rank))" ]
    done
}

# bats test_tags=extra
@test "a worker that rests follows into the next training" {
    script_lockstep_times 0+1 900+1
    arrays ""
    stderr_has "it rests"
    have_passed 2
}

@test "a stop ends the script before its next training" {
    hold 15
    bg log ebsp run -r run -n 2 -p balance -- "$python" "$programs/trainings_arrays.py" stops
    held 0 1
    expect 0 ctl run stop
    finish "${pids[0]}"
    [ "$status" -eq 0 ]
    json_true run/summary.json '.trainings == 2 and .status == "stopped"'
    run ! grep -e --resume log
}

# bats test_tags=extra
@test "a loop joins again, unfreezes a layer and gets a new one" {
    verdict=$only_cut equals_alone own_loop
    have_passed 2
    expect 0 replay run
    expect 0 chaos --check run
}

# bats test_tags=extra
@test "a worker that chooses other settings is removed" {
    LONELY=1 equals_alone other_dropout
    stderr_has 'its p of layer "1" is 0.5, but the lead worker has 0.0'
    have_passed 1
}

# bats test_tags=extra
@test "all four trainers train several times unchanged, and only the lead ends the script" {
    need_newest_python
    verdict=$only_cut way="cut" equals_alone fabric accelerate lightning hugging_face
    [[ $stderr != *removed* ]]
    [ "$(echo passed-*)" = passed-0 ]
}

# bats test_tags=extra
@test "a worker that has waited ends the script with the best model if the lead is lost" {
    need_newest_python
    LOSES_LEAD=1 equals_alone hugging_face
    [ "$(echo passed-*)" = passed-1 ]
}
