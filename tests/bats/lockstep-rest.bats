#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Workers in lockstep that are of no use, and a lead that hands over.  When the
# policy lets them rest is in tests/unit/test_lockstep.c.
# shellcheck disable=SC2154 # setup sets $python and $programs; run sets $stderr
load ebsp
load python

lead_rests=$EBSP_BUILDDIR/tests/tools/restless.so:rest=4,who=0

# all_equal_alone ARG...: each worker has the model of resting.py alone.
all_equal_alone() {
    mkdir alone
    (cd alone && "$python" "$programs/resting.py" "$@")
    for model in model-*; do
        paste alone/model-0 "$model" |
            awk 'NF != 2 || ($1 - $2) ^ 2 > 1e-10 { print; exit 1 }'
    done
}

last_pusher() { jq -s 'map(select(.event == "push"))[-1].rank' run/events.jsonl; }

# bats test_tags=sanitized,extra
@test "a lead hands over its random numbers and the terminal, and then rests" {
    passes 2 "resting.py --lead prints" -p "$lead_rests"
    stderr_has "takes over the lead from worker 0"
    stdout_has "step 20"
    stdout_has "the end of worker 1"
    [[ $output != *"the end of worker 0"* ]]
    [ "$(last_pusher)" = 1 ]
    all_equal_alone
    expect 0 replay run --policy "$lead_rests"
}

# bats test_tags=extra
@test "a lead stays if no other worker could do its part" {
    for what in sets-up saves is-rank-0 counts-on; do
        passes 2 "resting.py --lead $what" -p "$lead_rests"
        [[ $stderr != *"takes over"* ]]
        stdout_has "the end of worker 0"
    done
}

@test "balance goes on without a slow lead, and the only worker has checkpoints" {
    script_times 250+0.01 0+0.01
    passes 2 "resting.py --steps 40" -p balance
    stderr_has "takes over the lead from worker 0"
    stderr_has "worker 0 ($(hostname)) does not seem to make the run faster"
    all_equal_alone --steps 40
    expect 0 replay run
    expect 0 chaos --check run
    [ -n "$(find run -name program.safetensors)" ]
}

@test "the last lines say that steps are too short to share, unless the worker is slow" {
    script_lockstep_times 0+0.01 250+0.01
    passes 2 "resting.py --steps 40" -p "${lead_rests/who=0/who=1}"
    json_true run/summary.json '.per_worker[1].left_out == "it has not made the run faster"'
    script_lockstep_times 1+0.01 1+0.01
    passes 2 "resting.py --steps 40" -p "${lead_rests/who=0/who=1}"
    stdout_has "of the samples, because steps of 1.08 ms are too short to share: give a step more"
    script_lockstep_times 1+0.01 5+0.01
    passes 2 "resting.py --steps 40" -p balance:freeze=1
    stdout_has "ms are too short to share: one worker is faster"
}

# bats test_tags=extra
@test "no estimate compares with a worker that has computed little" {
    script_lockstep_times 0+3 0+1
    passes 2 "resting.py --steps 40" -p "${lead_rests/rest=4,who=0/rest=10,who=1}"
    json_true run/summary.json '.gain.fastest == 1'
    stdout_has "it is not known whether the run has helped"
    [[ $output != *"times as fast"* ]]
}

# bats test_tags=extra
@test "a resting worker outlives the only working one, and has not failed" {
    expect 0 run -r run -n 2 -p "${lead_rests/who=0/who=1}" --on-worker-loss drop \
        -- "$python" "$programs/resting.py" --die 12
    json_true run/summary.json '.workers_lost == 1'
    [[ $stderr != *Traceback* ]]
    all_equal_alone
    expect 0 chaos --check run
}

# bats test_tags=extra
@test "balance says what a slow lead costs that cannot hand over" {
    script_times 250+0.01 0+0.01
    passes 2 "resting.py --steps 16 --lead sets-up" -p balance
    stderr_has "worker 0 makes each step take"
}

# bats test_tags=extra
@test "the run says when nothing can be divided" {
    passes 2 "resting.py --batch 1" -p balance
    stderr_has "one mini-batch of 1 sample, which cannot be divided"
    passes 2 "resting.py --batch 2" -p balance
    [[ $stderr != *"cannot be divided"* ]]
}

# bats test_tags=extra
@test "a last window of one mini-batch is no reason to say so" {
    passes 2 "short_window.py" -p balance
    [[ $stderr != *"cannot be divided"* ]]
}

# bats test_tags=extra
@test "the only worker says that it waits for its link, and local steps help" {
    passes 1 "resting.py --steps 60" -p balance:bits=16 --net 0:delay=20
    stderr_has "the only worker that trains waits for its link"
    passes 1 "resting.py --steps 60" -p balance:steps=16 --net 0:delay=20
    [[ $stderr != *"waits for its link"* ]]
    all_equal_alone --steps 60
}

# bats test_tags=alone
@test "a worker with a poor link rests, and the run names that link" {
    real_times
    passes 3 "sleeping.py 14" -p balance --net 2:rate=4mbit
    stderr_has "worker 2 ($(hostname)) does not seem to make the run faster over its link (4 Mbit/s)"
    grep -F 'on local; the steps wait for the link of worker 2 (4 Mbit/s)' run/log
    json_true run/summary.json '.routes == {hosts: 1, roots: [{host: "local", part: 1}],
        busiest: null, rate: null, seconds: null, limit: null}'
    [ "$(grep -c 'it rests, and' run/log)" -eq 1 ]
    expect 0 replay run
}

# bats test_tags=alone
@test "auto stays exact by resting a slow worker with a poor link" {
    real_times
    passes 3 "sleeping.py 14" -p auto --net 2:rate=1mbit --slow 2:4
    stderr_has "so auto uses exact numbers at every step, without worker 2"
    run ! grep '"event":"release".*"bits"' run/events.jsonl
    expect 0 replay run
}
