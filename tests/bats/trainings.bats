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

restless=$EBSP_BUILDDIR/tests/tools/restless.so

# transfers WORKERS HABIT...: makes the reference, and prepares the command.
transfers() {
    need_newest_python
    unset EBSP_LIBRARY PYTHONPATH
    "$python" "$programs/transfer.py" alone "${@:2}" >printed
    first=(-r run -n "$1" -p "$restless" -- "$python" "$programs/transfer.py" out "${@:2}")
}

# comes_to GATE OPTION...
comes_to() {
    touch "gate-$1"
    bg log env --default-signal=INT "$EBSP" run "${@:2}"
    while_running grep -q "waits at gate-$1" log
}

# interrupt_at GATE OPTION...
interrupt_at() {
    comes_to "$@"
    kill -INT "${pids[-1]}"
    while_running grep -q "saving a checkpoint" log
    rm "gate-$1"
    finish "${pids[-1]}"
    grep "to go on: .* --resume run" log
}

resumes_as_alone() {
    expect 0 run --resume run
    diff printed <(grep -o 'script: .*' <<<"$output")
    diff -r alone out
    stdout_has "result: no difference found"
    [[ $stderr != *removed* ]]
}

has_kept() { [ "$(find run -name ended | wc -l)" -eq "$1" ]; }

# By then the log has the lines of an epoch that no checkpoint has.
kill_in_second() {
    comes_to second-1-2 "${first[@]}"
    while_running has_kept 1
    kill -KILL "${pids[-1]}"
    finish "${pids[-1]}"
    rm gate-*
    within 60 no_leftovers
}

@test "a loop that is interrupted in its second and third training resumes as it runs alone" {
    transfers 2
    interrupt_at second-1-2 "${first[@]}"
    interrupt_at third-1-4 --resume run
    resumes_as_alone
    json_true run/summary.json '.trainings == 3'
    jq_true -s '.[(map(.event) | rindex("run")):] |
        any(.event == "push" and .rank == 1 and .samples > 0)' run/events.jsonl
    expect 0 replay run --policy "$restless"
    expect 0 chaos --check run
}

# bats test_tags=extra
@test "a finished run resumes as it runs alone, any number of times" {
    transfers 2
    expect 0 run "${first[@]}"
    resumes_as_alone
    resumes_as_alone
}

# bats test_tags=extra
@test "a run that is killed before its second training has a checkpoint resumes as it runs alone" {
    transfers 2 accumulating
    kill_in_second
    resumes_as_alone
}

# bats test_tags=extra
@test "such a run is not checked if its second training begins with another loss" {
    transfers 1 halving
    kill_in_second
    expect 0 run --resume run
    stdout_has "not checked, because the resumed script has begun a training with another loss"
}

# bats test_tags=extra
@test "a resumed script that trains on in an earlier training is refused, and spoils nothing" {
    transfers 1
    interrupt_at second-1-2 "${first[@]}"
    PATIENCE=3 run "$EBSP" run --resume run
    [ "$status" -ne 0 ]
    [[ $output == *"trains on in a training that it had ended"* ]]
    resumes_as_alone
}

# has_gone_back: the run that has written the log has started again, and ended as the script alone.
has_gone_back() {
    cat log
    grep "the workers start again" log
    grep "result: no difference found" log
    diff -I "${ignored:-^$}" -r alone out
    diff -I "${ignored:-^$}" printed <(grep -o 'script: .*' log | tail -n "$(wc -l <printed)")
    json_true run/summary.json '.trainings == 3'
    expect 0 replay run --policy "$restless"
    expect 0 chaos --check run
}

@test "a late finding in a second training takes its steps back, and a resume follows" {
    transfers 2 accumulating drifting
    interrupt_at third-1-2 "${first[@]}"
    grep 'split calls, because the buffer "3.offset" has begun to change' log
    resumes_as_alone
    expect 0 replay run --policy "$restless"
    expect 0 chaos --check run
}

# bats test_tags=extra
@test "it goes back only to the checkpoint of that training" {
    transfers 2 accumulating drifting
    comes_to second-0-2 "${first[@]}"
    local run=${pids[-1]} from
    bg saving ebsp ctl run checkpoint
    while_running grep -q 'control.*checkpoint' run/log
    rm gate-*
    finish "$run"
    has_gone_back
    from=$(sed -n 's/.*the run goes on from \(run.checkpoint-[0-9]*\).*/\1/p' log)
    ((10#${from##*-} > 10#$(find run -name ended | sort | head -n 1 | tr -dc 0-9)))
}

# bats test_tags=extra
@test "a run that lacks the end of its first training goes on instead" {
    transfers 2 accumulating drifting
    touch gate-second-1-4
    comes_to second-0-2 "${first[@]}"
    local run=${pids[-1]}
    while_running has_kept 1
    rm "$(find run -name ended)"
    bg saving ebsp ctl run checkpoint
    while_running grep -q 'control.*checkpoint' run/log
    rm gate-second-0-2
    finish "${pids[-1]}"
    rm gate-*
    finish "$run"
    [ "$status" -eq 0 ]
    grep 'result: not checked, because the buffer "3.offset" has begun to change' log
}

# loses RANK OPTION...: that worker is killed within a step of the second training.
loses() {
    rm -rf run out
    # shellcheck disable=SC2016 # for that shell
    printf '[ "$EBSP_RANK" = %s ] && rm "$0" && kill -KILL "$1"\n' "$1" >gate-second-2-1.sh
    script_shares 1:1
    ebsp run "${@:2}" "${first[@]}" >log 2>&1
}

# bats test_tags=extra
@test "a run outlives its only worker in a second training, if it may replace that" {
    transfers 1
    loses 0
    has_gone_back
    run ! loses 0 --on-worker-loss drop
    grep "to go on: .* --resume run" log
}

# The verdict leaves out the accuracy of that epoch, which the script counts in a tensor.
# bats test_tags=extra
@test "the passes of a lead that is lost there are made again, and it returns unless it is to be dropped" {
    transfers 2 accumulating
    loses 0
    ignored='second 2 train' has_gone_back
    [[ $(<log) != *removed* ]]
    loses 0 --on-worker-loss drop
    ignored='second 2 train' has_gone_back
    grep "worker 0 .*is removed: it was left out" log
}

# bats test_tags=extra
@test "each training has its own tensors, and a resume needs the last checkpoint of each" {
    arrays ""
    have_passed 2
    json_true run/summary.json '.trainings == 3 and .samples == 480 and .setback == null'
    expect 0 replay run
    expect 0 chaos --check run
    has_kept 2
    rm -r "$(dirname "$(find run -name ended | head -n 1)")"
    expect 3 run --resume run
    stderr_has "lacks the last checkpoint of an earlier training"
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

@test "a stop ends the script before its next training, and a resume goes on there" {
    hold 15
    bg log ebsp run -r run -n 2 -p balance -- "$python" "$programs/trainings_arrays.py" stops
    held 0 1
    expect 0 ctl run stop
    finish "${pids[0]}"
    [ "$status" -eq 0 ]
    json_true run/summary.json '.trainings == 2 and .status == "stopped"'
    grep "to go on: .* --resume run" log
    release
    expect 3 run --resume run -- "$python" "$programs/trainings_arrays.py" longer
    stderr_has "trains on in a training that it had ended"
    expect 0 run --resume run -- "$python" "$programs/trainings_arrays.py"
    have_passed 2
    json_true run/summary.json '.trainings == 3 and .samples == 480'
    stdout_has "because the script has gone on from the checkpoint of a finished training"
}

# bats test_tags=extra
@test "a loop joins again, unfreezes a layer and gets a new one" {
    verdict=$only_cut equals_alone own_loop
    have_passed 2
    expect 0 replay run
    expect 0 chaos --check run
    expect 3 run --resume run
    stderr_has "the script had gone on to further parameters"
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
@test "a resumed Trainer has the best model of each training, although they share a folder" {
    need_newest_python
    export LONELY=1
    equals_alone hugging_face
    rm passed-0
    expect 0 run --resume run
    [ -e passed-0 ]
}

# bats test_tags=extra
@test "a worker that has waited ends the script with the best model if the lead is lost" {
    need_newest_python
    LOSES_LEAD=1 equals_alone hugging_face
    [ "$(echo passed-*)" = passed-1 ]
}
