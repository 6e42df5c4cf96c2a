#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# An unchanged trainer has its calls split if its cut cannot be tested, or fails the test.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

AGAIN='the workers start again and split calls, because'
LATER='the workers split calls from now on, because'
REPEATED='the script has gone on from the checkpoint of a finished training to another one'

# alone CASE...: the reference.  Sets $command for a run of the same.
alone() {
    need_newest_python
    cases=("$@")
    command=(-p "${policy:-$EBSP_BUILDDIR/tests/tools/restless.so}" --
        "$python" "$programs/followed.py" "$@")
    ALONE=1 "$python" "$programs/followed.py" "$@"
}

# equals_alone: the last run has the models and the files of the script alone.
equals_alone() {
    local case
    for case in "${cases[@]}"; do stdout_has "equal to $case"; done
    diff <(cd alone && find . | sort) <(cd out && find . | sort)
    json_true run/summary.json '.verdict.result == "same"'
}

is_shared() {
    stdout_has 'split calls had about'
    json_true run/summary.json 'all(.per_worker[]; .samples > 0)'
}

# stops OPTION...: a run is stopped in its second epoch.
stops() {
    touch pause
    bg log ebsp run -r run "$@" "${command[@]}"
    within 200 test -e paused
    kill -TERM "${pids[0]}"
    wait_for log "saving a checkpoint"
    touch go
    finish "${pids[0]}"
}

@test "Lightning without windows has its calls split from the start" {
    alone manual lbfgs stream
    expect 0 run -r run -n 2 "${command[@]}"
    equals_alone
    is_shared
    [[ $stderr != *"$AGAIN"* ]]
}

# bats test_tags=extra
@test "so has a Trainer that keeps state between its passes" {
    alone stateful
    expect 0 run -r run -n 2 "${command[@]}"
    equals_alone
    is_shared
    [[ $stderr != *"$AGAIN"* ]]
}

# bats test_tags=extra
@test "a step that draws starts again with split calls, and a resume keeps them" {
    alone draws
    stops -n 2
    grep "$AGAIN the step draws random numbers" log
    expect 0 run --resume run
    equals_alone
    is_shared
    [[ $stderr != *"$AGAIN"* ]]
}

# bats test_tags=extra
@test "the Trainer starts again for a coupled loss, and outlives its lead" {
    alone coupled
    touch die
    expect 0 run -r run -n 2 "${command[@]}"
    stderr_has "$AGAIN the loss of a mini-batch is not the mean"
    equals_alone
    json_true run/summary.json '.workers_lost == 1'
}

# bats test_tags=extra
@test "a trainer starts again if its whole mini-batches change a buffer" {
    alone spectral
    expect 0 run -r run -n 2 "${command[@]}"
    stderr_has "$AGAIN training changes the buffer \"network.0.weight_u\""
    equals_alone
}

# bats test_tags=extra
@test "so it does after any other difference in its first steps" {
    alone penalty
    expect 0 run -r run -n 2 "${command[@]}"
    stderr_has "$AGAIN a BatchNorm has lacked the other shares"
    equals_alone
}

# bats test_tags=extra
@test "a later test that fails takes the cut steps back" {
    alone warmed_up
    expect 0 run -r run -n 2 "${command[@]}"
    stderr_has "$AGAIN the first mini-batches were cut before a test has shown"
    equals_alone
}

last_step_is_shared() {
    jq_true -s 'map(select(.event == "push"))[-2:] |
        .[0].rank != .[1].rank and all(.samples > 0)' run/events.jsonl
}

n_requests() { grep -c 'control.*checkpoint' run/log; }
has_more_requests() { (($(n_requests) > $1)); }

# saves STEP: asks the held run for a checkpoint, and lets it go on to that step.
saves() {
    local before
    within 200 is_held 0
    before=$(n_requests) || true
    bg "saving-$1" ebsp ctl run checkpoint
    while_running has_more_requests "$before"
    hold "$1"
}

# is_back RANK: after the new start this worker has come to the training.
is_back() {
    sed -n '/so all start again/,$p' run/log | grep -e "rank=$1 waits to enter" -e " ready rank=$1 "
}

# goes_back CASE...: the cut of the first becomes wrong in step 11, between two requests for a checkpoint.
goes_back() {
    alone "$@"
    script_shares 1:1
    hold 9
    bg log ebsp run -r run -n 2 "${command[@]}"
    saves 12
    while_running grep -q '"event":"checkpoint"' run/events.jsonl
    saves 14
    while_running is_back 0
    while_running is_back 1
    release
    finish "${pids[0]}"
    cat log
    [ "$status" -eq 0 ]
    grep "equal to $1" log
    grep "$LATER the first" log
    grep "stop cutting, so all start again: the run goes back by .* to run/checkpoint-" log
    json_true run/summary.json '.verdict.reasons ==
        ["the run could go back only to a checkpoint that may have wrong steps"]'
    last_step_is_shared
    # A logger of Lightning takes a new folder at each start.
    diff <(cd alone && find . | sort) <(cd out && find . | grep -v version_1 | sort)
}

# bats test_tags=extra
@test "Lightning goes back to a checkpoint for that, and splits its calls" {
    goes_back warmed_up
}

# bats test_tags=extra
@test "so does the Trainer, and balance gives each worker a share" {
    policy=balance goes_back late
}

# bats test_tags=extra
@test "the next trainer is cut again" {
    goes_back warmed_up plain
    grep "equal to plain" log
}

# bats test_tags=extra
@test "a second trainer goes back to its own checkpoint, and splits its calls" {
    alone stopping warmed_up
    script_shares 1:1
    expect 0 run -r run -n 2 --checkpoint-every 1 "${command[@]}"
    stdout_has "equal to warmed_up"
    stderr_has "$LATER the first"
    json_true run/summary.json '.verdict.reasons | any(contains("may have wrong steps"))'
}

# bats test_tags=extra
@test "a second trainer takes its steps back, and the first is repeated as it was made" {
    alone stopping warmed_up
    script_shares 1:1
    expect 0 run -r run -n 2 "${command[@]}"
    stderr_has "$AGAIN the first mini-batches were cut before a test has shown"
    stdout_has "equal to warmed_up"
    is_shared
    json_true run/summary.json ".verdict.reasons == [\"$REPEATED\"]"
}

# bats test_tags=extra
@test "a trainer that follows split calls gets them, too, if it fails its first test" {
    local second
    for second in draws coupled; do
        rm -rf run out
        alone manual "$second"
        expect 0 run -r run -n 2 "${command[@]}"
        stderr_has "$AGAIN"
        stdout_has "equal to $second"
        is_shared
        json_true run/summary.json '.verdict.result == "same"'
    done
}

# bats test_tags=extra
@test "after a cut trainer one whose first test is unclear splits its calls without a new start" {
    alone plain slight
    script_shares 1:1
    expect 0 run -r run -n 2 "${command[@]}"
    stderr_has "$LATER cutting changes the gradient by little"
    equals_alone
    last_step_is_shared
}

# bats test_tags=extra
@test "so does one that BatchNorm would spoil" {
    policy=balance alone plain penalty
    expect 0 run -r run -n 2 "${command[@]}"
    stderr_has "$LATER the loss has a second derivative"
    stdout_has "result: no difference found"
    equals_alone
    last_step_is_shared
}

# bats test_tags=extra
@test "and one with a GradScaler, a second closure, or a use of its gradients within a step" {
    alone plain scaled twice adversarial
    script_shares 1:1
    expect 0 run -r run -n 2 "${command[@]}"
    stderr_has "$LATER"
    equals_alone
    last_step_is_shared
}

# bats test_tags=extra
@test "such a trainer outlives a worker that is lost in a step" {
    alone stopping coupled
    script_shares 1:1
    touch die
    expect 0 run -r run -n 2 "${command[@]}"
    stderr_has "$LATER"
    stdout_has "equal to coupled"
    json_true run/summary.json '.workers_lost == 1'
}

# bats test_tags=extra
@test "a trainer shares the rows of a single sample" {
    alone series
    expect 0 run -r run -n 2 "${command[@]}"
    stderr_has "$AGAIN a mini-batch has one sample"
    equals_alone
    # After a new start the lead waits for nobody.
    rm -r run out
    expect 0 run -r run -n 2 --mini-batches split "${command[@]}"
    equals_alone
    is_shared
}

# bats test_tags=slow
@test "Lightning outlives its lead, too" {
    alone manual
    touch die
    expect 0 run -r run -n 2 "${command[@]}"
    equals_alone
    json_true run/summary.json '.workers_lost == 1'
}

# bats test_tags=slow
@test "a resumed Trainer with split calls knows its best checkpoint" {
    alone stateful
    stops -n 2
    expect 0 run --resume run
    equals_alone
}

# bats test_tags=slow
@test "a checkpoint of a trainer that was cut is resumed with split calls" {
    alone manual
    stops -n 1 --mini-batches cut
    expect 0 run --resume run -n 2 --mini-batches split
    stdout_has 'equal to manual'
    stdout_has 'split calls had about'
}
