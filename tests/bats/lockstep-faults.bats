#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Scripts in lockstep that lose workers, are resumed, or make mistakes.
load ebsp
load python

# order WHAT RANK STEPS: see lockstep_faults.py.
order() { echo "$3" >"do-$1-$2"; }

# trains STATUS OPTION...: into run/.
trains() {
    needs torch
    expect "$1" run -r run -p "$EBSP_BUILDDIR/tests/tools/restless.so" "${@:2}" \
        -- "$python" "$programs/lockstep_faults.py" model
}

# equals_alone: the saved numbers are those of the script without ebsp.
equals_alone() {
    "$python" "$programs/lockstep_faults.py" alone
    paste <(tr ' ' '\n' <alone) <(tr ' ' '\n' <model) |
        awk 'NF != 2 || ($1 - $2) ^ 2 > 1e-10 { print; exit 1 }'
}

# stop_at_pause: trains into run/ with one worker, until that pauses.
stop_at_pause() {
    bg log ebsp run -r run -n 1 -p balance -- \
        "$python" "$programs/lockstep_faults.py" model
    within 90 test -e paused
    kill -TERM "${pids[0]}"
    within 90 grep -q "saving a checkpoint" log
    touch go
    finish "${pids[0]}"
}

# counts APPLIED DROPPED: the audit of run/ finds so many of the samples.
counts() {
    expect 0 chaos --check run
    stdout_has "360 were drawn, $1 applied and $2 dropped"
}

# bats test_tags=sanitized,extra
@test "the others take over a lost worker's samples, and it comes back equal" {
    order die 1 6
    order await 0 12
    SUMS=1 trains 0 -n 2
    cmp model model-1
    diff <(seq -f '6 %g' 0 59) <(sort -n trained | uniq -c | sed 's/^ *//')
    json_true run/summary.json '.workers_lost == 1 and .samples == 360'
    stderr_has "the total of an epoch from ebsp.sum is too small"
    counts 360 0
    sed -i '/drawn_samples/s/"value":360/"value":361/' run/events.jsonl
    expect 1 chaos --check run
    stdout_has "has drawn 361 samples, but 360 were applied and 0 dropped"
}

# bats test_tags=extra
@test "a loss that is a sum counts no sample more for a lost worker" {
    expect 0 run -r run -n 3 -p balance --on-worker-loss drop -- \
        "$python" "$programs/lost_sum.py"
    have_passed 1
    json_true run/summary.json '.workers_lost == 2'
}

# bats test_tags=extra
@test "a lost worker does not scale what a sum has accumulated" {
    needs torch
    expect 0 run -r run -n 2 -p balance --on-worker-loss drop -- \
        "$python" "$programs/lost_sum_accumulated.py"
    have_passed 1
    json_true run/summary.json '.workers_lost == 1'
}

# bats test_tags=extra
@test "with local steps, a lost worker's samples since the last mean return" {
    order die 1 6
    order await 0 11
    trains 0 -n 2 -p "$EBSP_BUILDDIR/tests/tools/restless.so:steps=3"
    # The parameters are equal; the script's own average of them is not.
    cmp <(cut -d' ' -f-49 model) <(cut -d' ' -f-49 model-1)
    json_true run/summary.json '.workers_lost == 1 and .samples == 360'
}

# bats test_tags=slow
@test "a worker is lost during an overlap, and comes back equal" {
    order die 1 4
    order await 0 15
    trains 0 -n 2 -p "$EBSP_BUILDDIR/tests/tools/restless.so:steps=3,overlap=2"
    cmp <(cut -d' ' -f-49 model) <(cut -d' ' -f-49 model-1)
    json_true run/summary.json '.workers_lost == 1'
    counts 360 0
}

# bats test_tags=slow
@test "a newcomer that steps at other times waits for the next epoch" {
    order die 1 1
    order await 0 1
    trains 0 -n 2 --env ACCUMULATE=3
    stderr_has "enumerate(loader, ebsp.position())"
    cmp model model-1
    counts 360 0
}

# bats test_tags=extra
@test "a successor goes on with the order of a lost lead" {
    order die 0 7
    trains 0 -n 2 --on-worker-loss drop
    cmp model model-1
    diff <(seq -f '6 %g' 0 59) <(sort -n trained | uniq -c | sed 's/^ *//')
}

# bats test_tags=versions
@test "after the loss of all workers the run goes on from its checkpoint" {
    order die 0 17
    trains 0 -n 1 --set checkpoint_every=0.8
    stderr_has "all workers were lost"
    counts 360 0
    equals_alone
}

# bats test_tags=extra
@test "a run that is stopped and resumed with more workers equals the script" {
    needs torch
    order pause 0 7
    stop_at_pause
    [ ! -e model ]
    expect 3 run --resume run -p bsp
    stderr_has "has divided them"
    SUMS=1 GAMMA=0.1 expect 0 run --resume run -n 2
    stderr_has "new settings are not used: the checkpoint has gamma=0.7 in place of 0.1"
    stderr_has "the total of an epoch from ebsp.sum is too small"
    json_true run/summary.json '.samples == 360'
    counts 360 0
    equals_alone
}

# bats test_tags=slow
@test "a resumed script has its later optimizer, its epochs and its files" {
    needs torch
    export SWITCH=1 LEAVE=4
    order pause 0 9
    stop_at_pause
    expect 0 run --resume run
    stderr_has "ebsp has ended it where the script left the one before"
    [[ $stderr != *"new settings"* ]]
    mv epoch-0.pt first.pt
    equals_alone
    cmp first.pt epoch-0.pt # one worker computes the same bits
}

# bats test_tags=slow
@test "a script that stops early in skipped epochs is told how to resume" {
    needs torch
    export STOPS_EARLY=1
    order pause 0 11
    stop_at_pause
    expect 1 run --resume run
    stderr_has "range(ebsp.epoch(), E)"
    touch ask
    expect 0 run --resume run
    equals_alone
    [ ! -e epoch-5.pt ]
}

# bats test_tags=slow
@test "samples that a worker leaves behind in the last step are counted" {
    order die 1 29
    trains 0 -n 2 --on-worker-loss drop
    local n
    n=$(jq 'select(.name == "dropped_samples") | .value' run/events.jsonl)
    grep -Ex "$n samples? (was|were) never trained on" <<<"$output"
    json_true run/summary.json ".verdict.untrained_samples == $n"
    counts $((360 - n)) "$n"
}

# bats test_tags=extra
@test "a replacement saves the model if the lead is lost after the last step" {
    order die-saving 0 0
    trains 0 -n 2
    equals_alone
}

# bats test_tags=extra
@test "a worker that rests has no empty epoch, and gets the final state" {
    EXPECTS_BATCHES=1 trains 0 -n 2 -p "$EBSP_BUILDDIR/tests/tools/restless.so:rest=4"
    stderr_has "does not seem to make the run faster"
    cmp model model-1
    equals_alone
}

# bats test_tags=extra
@test "a lead that hands over leaves the order of the samples as it is alone" {
    trains 0 -n 2 -p "$EBSP_BUILDDIR/tests/tools/restless.so:rest=7,who=0"
    stderr_has "takes over the lead"
    cmp model model-0
    equals_alone
}

# bats test_tags=slow
@test "a worker that the policy does not want at the start never computes" {
    trains 0 -n 2 -p "$EBSP_BUILDDIR/tests/tools/restless.so:rest=0"
    jq_true -s 'map(select(.event == "push")) | length > 0 and all(.rank == 0)' run/events.jsonl
    cmp model model-1
    equals_alone
}

# bats test_tags=extra
@test "a worker without memory comes back with a limit" {
    order fill 1 8
    trains 0 -n 2
    stderr_has "next time say --max-batch 1:"
}

# bats test_tags=slow
@test "a lack of memory in an evaluation sets no limit" {
    order fill-evaluating 1 5
    trains 0 -n 2
    stderr_has "has run out of memory outside of its share"
    [ "$(grep -c -e --max-batch run/log)" -eq 0 ]
}

# bats test_tags=slow
@test "the only worker keeps a share that it has computed before" {
    order fill 0 8
    trains 0 -n 1
    equals_alone
}

# bats test_tags=slow
@test "a model that drifts stops the run, and is named" {
    order drift 1 2
    trains 1 -n 2
    stderr_has '"0.bias" differs from that of worker 0'
}

# bats test_tags=extra
@test "a call that only one worker makes fails at once" {
    order mean 0 3
    trains 1 -n 2
    stderr_has "worker 0 has come to ebsp.mean(), but worker 1 to a backward"
}
