#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Nobody waits for a worker that is late outside of its steps, and it catches up.
# shellcheck disable=SC2154,SC2034 # variables of the loaded files
load ebsp
load python
load jobs
load program
load loops

loops=lingering.py
verdict="no difference found, apart from the random numbers of dropout$"
# Scripted times keep a run from judging its workers, unless they have links.
linked=(--net all:rate=10gbit)

# prepare CASE: the reference is a run in which no worker is late.
prepare() {
    export EPOCHS=12 GATE=$BATS_TEST_TMPDIR/go
    alone "$1"
    rm -r alone
    expect 0 run -r first -n 2 -p "$restless" "${command[@]}"
    mv out alone
}

has_pushed_since() {
    jq_true -s "any(.event == \"push\" and .rank == 1 and .samples > 0 and .t > $1)" \
        run/events.jsonl
}

# goes_on PLACE STEP OPTION...: the lead comes to that step while worker 1 lingers.
# Then it goes on step by step, until worker 1 has computed again.
goes_on() {
    local step=$2 since
    rm -rf run out "$GATE"
    hold "$step"
    [ "$1" != start ] || unset EBSP_TEST_START_WITH_ALL
    PLACE=$1 bg log ebsp run -r run -n 2 --on-worker-loss abort "${@:3}" "${command[@]}"
    run=$!
    held 0
    since=$(quick_jq -s 'map(.t) | max' run/events.jsonl)
    touch "$GATE"
    hold 999 1
    [[ ${*:3} == -p* ]] || while_running grep -q 'rank=1 waits to enter' run/log
    until has_pushed_since "$since"; do
        hold $((++step)) 0
        held 0
    done
    release
}

@test "the lead trains on while another worker evaluates, and the model is the same" {
    prepare accumulating
    goes_on evaluation 12 "${linked[@]}"
    ends_as_alone
    grep 'the others go on without worker 1' run/log
    ebsp replay run >replayed
}

# bats test_tags=extra
@test "it also does so while that worker saves, or prepares for its first step" {
    local place
    prepare accumulating
    for place in saving start; do
        goes_on "$place" 12 "${linked[@]}"
        ends_as_alone
    done
}

# bats test_tags=extra,alone
@test "the lead waits for a worker that replays no faster than it trains" {
    export EPOCHS=24 GATE=$BATS_TEST_TMPDIR/go
    EPOCHS=1 alone pausing
    unset EBSP_TEST_START_WITH_ALL
    PLACE=start bg log ebsp run -r run -n 2 "${linked[@]}" "${command[@]}"
    run=$!
    while_running has_had 0 push 20
    touch "$GATE"
    finish "$run"
    [ "$status" -eq 0 ]
    has_pushed_since 0
    run -1 grep 'the others go on without worker 1' run/log
}

# bats test_tags=extra
@test "a worker that comes while a resumed lead replays need not wait for its end" {
    prepare accumulating
    hold 30
    bg log ebsp run -r run -n 2 "${linked[@]}" "${command[@]}"
    run=$!
    held 0 1
    kill -TERM "$run"
    finish "$run"
    release
    unset EBSP_TEST_START_WITH_ALL
    PLACE=start LEAD_GATE=$PWD/lead bg log ebsp run --resume run
    run=$!
    while_running grep -q "repeats the finished steps" log
    touch "$GATE"
    while_running grep -q "rank=1 is at its evaluation" run/log
    touch lead
    ends_as_alone
}

# bats test_tags=extra
@test "a worker that catches up gets the teacher of the lead" {
    export EPOCHS=12 GATE=$BATS_TEST_TMPDIR/go
    alone distilling
    goes_on evaluation 14 "${linked[@]}"
    verdict="no difference found$" ends_as_alone
    run -1 grep "split calls had" log
}

# bats test_tags=extra
@test "no pass counts of a worker that has kept a teacher from its old model" {
    export HIDDEN=1 EPOCHS=12 GATE=$BATS_TEST_TMPDIR/go
    script_calls 1 # a split then pays, however slow a busy machine makes the link
    alone distilling
    goes_on evaluation 14 "${linked[@]}"
    verdict="" ends_as_alone
    grep "split calls had" log
}

# bats test_tags=extra
@test "a trainer goes on while another worker is in a callback after an epoch" {
    local trainer
    export EPOCHS=12 GATE=$BATS_TEST_TMPDIR/go
    for trainer in hugging_face lightning; do
        rm -rf alone
        alone "$trainer"
        goes_on evaluation 12 "${linked[@]}"
        verdict="no difference found$" ends_as_alone
    done
}

# bats test_tags=extra
@test "a trainer has the running statistics of the script alone, with any shares" {
    local trainer
    for trainer in hugging_face lightning; do
        rm -rf alone out run
        alone "$trainer"
        expect 0 run -r run -n 3 -p "$restless" "${command[@]}"
        equals_alone
        grep "result: no difference found$" <<<"$output"
    done
}

# bats test_tags=extra
@test "the run ends without a worker that is late in the last lines" {
    prepare accumulating
    PLACE=end expect 0 run -r run -n 2 "${linked[@]}" "${command[@]}"
    equals_alone
    [[ $stderr != *"worker 1"* ]]
}

# bats test_tags=extra
@test "a policy that deals steps holds nobody for a worker outside of its steps" {
    local place
    export EPOCHS=4 GATE=$BATS_TEST_TMPDIR/go
    alone single
    for place in evaluation start; do
        goes_on "$place" 29 -p ssp:staleness=1
        finish "$run"
        cat log
        [ "$status" -eq 0 ]
        each_batch_once 1 124
        ebsp replay run >replayed
        json_true run/summary.json '.per_worker[1].rejoins == 0'
    done
}

# bats test_tags=extra
@test "a worker that cannot skip and gains nothing leaves, and says why" {
    alone irregular
    script_lockstep_times 0+1 0+100
    expect 0 run -r run -n 2 "${command[@]}"
    equals_alone
    stderr_has "it gains nothing, because it cannot skip the calls of Irregular"
    stdout_has "result: no difference found"
}

# bats test_tags=extra
@test "where steps are dealt, it rests" {
    alone irregular_single
    hold 100 0
    bg log ebsp run -r run -n 2 -p asp "${command[@]}"
    run=$!
    while_running grep -q "rests, because it cannot skip the calls of Irregular" log
    release 0
    finish "$run"
    [ "$status" -eq 0 ]
    each_batch_once 1 160
}
