#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# Scripts in lockstep on a slow link: local steps, and fewer bits both ways.
load ebsp
load python

restless=$EBSP_BUILDDIR/tests/tools/restless.so

# most_bytes RANK: that one exchange has moved over its link.
most_bytes() {
    jq -n "[inputs | select(.event == \"push\" and .rank == $1) | .bytes][3:]
        | max" run/events.jsonl
}

# bats test_tags=extra
@test "local steps follow their formula, and the run says that they are local" {
    needs torch
    passes 3 "local_steps.py with_loader 3" -p "$restless:steps=3"
    stderr_has "the result is not that of the script alone"
    expect 0 replay run --policy "$restless:steps=3"
}

# bats test_tags=extra
@test "local steps of a loop that reads ahead, with 4 bits both ways" {
    needs torch
    passes 2 "local_steps.py ahead 4 0.02" -p balance:steps=4 --transport tcp \
        --set compress=int4 --set compress_back=int4
    # There are 3602 parameters, and float32 would need 8 bytes for each.
    [ "$(most_bytes 1)" -lt $((3602 * 8 / 2)) ]
}

@test "steps during the exchange follow their formula, and hide it" {
    needs torch
    passes 3 "local_steps.py with_loader 3+2" -p "$restless:steps=3,overlap=2" \
        --net 1:delay=20
    jq_true -n '[inputs | select(.event == "push" and .rank == 1) | .push_hidden]
        | max > 0.0001' run/events.jsonl
    expect 0 replay run --policy "$restless:steps=3,overlap=2"
    expect 0 chaos --check run
}

# bats test_tags=extra
@test "the calls between two epochs take no time from the steps after them" {
    real_times
    passes 2 local_times.py -p balance:steps=8 --net all:delay=50
    jq_true -n '[inputs | select(.event == "push") | .compute]
        | length == 4 and min > 0' run/events.jsonl
}

# bats test_tags=extra
@test "calls between two means do not count as the time of the exchange" {
    passes 2 "local_times.py chatty" -p balance:steps=4 --net all:delay=20
    # Of the four calls or more, each has taken 40 ms on the link.
    jq_true -n '[inputs | select(.event == "push" and .bytes)
        | .push + .pull - .transfer] | length == 6 and min > 0.1' \
        run/events.jsonl
    expect 0 replay run
}

# bats test_tags=extra
@test "a script that makes a call at every step takes no late means" {
    passes 2 "local_times.py chatty" -p balance:steps=4,overlap=2
    stderr_has "at every step, for ebsp.sum(), so the overlap has no effect"
    passes 2 local_times.py -p balance:steps=2,overlap=1
    # shellcheck disable=SC2154 # set by run --separate-stderr
    [[ $stderr != *"overlap has no effect"* ]]
}

# bats test_tags=extra
@test "the audit finds the samples of a script that ends between two means" {
    local overlap
    for overlap in 0 2; do
        passes 2 "local_times.py early" -p "balance:steps=3,overlap=$overlap"
        expect 0 chaos --check run
    done
}

# bats test_tags=slow
@test "an overlap keeps the schedule, and passes on the rate of the lead" {
    needs torch
    passes 2 "local_habits.py scheduling" -p balance:steps=4,overlap=3
}

# bats test_tags=slow
@test "a plateau that only the lead finds is named with an overlap, too" {
    needs torch
    passes 2 "local_habits.py disagreeing" -p balance:steps=4,overlap=2
    stderr_has "ReduceLROnPlateau decides otherwise than in the lead"
}

# bats test_tags=extra
@test "the mean ends a step, unless the script then changes its model" {
    passes 2 local_arrays.py -p "$restless:steps=3"
    passes 2 "local_arrays.py changed" -p "$restless:steps=3"
}

# bats test_tags=slow
@test "in local steps the line search of L-BFGS is a worker's own" {
    needs torch
    passes 2 "local_habits.py searching" -p balance:steps=3
}

# bats test_tags=slow
@test "a scaler overflows in one worker, and a save between means is named" {
    need_newest_python
    passes 2 "local_habits.py overflowing" -p balance:steps=3
    stderr_has "the file has the model of one worker"
}

# bats test_tags=slow
@test "the workers stay equal when the policy changes steps and bits" {
    needs torch
    passes 2 "local_steps.py with_loader 0" -p "$restless:steps=2,wild=1" \
        --net 1:delay=1
    passes 2 "local_steps.py with_loader 0" \
        -p "$restless:steps=2,overlap=1,wild=1"
}

# bats test_tags=slow
@test "local steps of a loop that reads ahead follow their formula" {
    needs torch
    passes 3 "local_steps.py ahead 4" -p "$restless:steps=4"
}

# bats test_tags=slow
@test "local steps of one worker are those of the script alone" {
    local case overlap
    needs torch
    for case in optimizers gan tokens ahead unloaded stream endless; do
        for overlap in 0 2; do
            passes 1 "lockstep.py $case" -p "balance:steps=3,overlap=$overlap"
            # shellcheck disable=SC2154 # set by run --separate-stderr
            [[ $stderr != *"not that of the script alone"* ]]
        done
    done
}

# bats test_tags=extra
@test "one worker with a slow link makes all hide the exchange in buckets" {
    needs torch
    passes 2 "lockstep_buckets.py hidden" -p balance --net 1:rate=4mbit
}

# bats test_tags=extra
@test "gradients of 16 bits take half the push, whoever adds them up" {
    needs torch
    passes 2 narrow.py -p balance
    passes 2 narrow.py -p balance --servers 2
}

# bats test_tags=extra
@test "a compressed exchange gets buckets, too" {
    needs torch
    passes 2 "lockstep_buckets.py hidden" -p balance:bits=8 --net 1:rate=1mbit
}

# bats test_tags=extra
@test "a round trip, or an exchange that is short beside a step, gets no buckets" {
    needs torch
    script_times 0+100
    passes 2 "lockstep_buckets.py plain" -p balance --net 1:delay=20
    script_times 0+1000 0+1500
    passes 2 "lockstep_buckets.py plain" -p balance --transport tcp
}

# bats test_tags=extra
@test "an exchange in shared memory gets no small buckets, even for short steps" {
    needs torch
    passes 2 "lockstep_buckets.py at-once" -p balance
}

# bats test_tags=extra
@test "workers on processors send buckets only beside a device or a link" {
    needs torch
    passes 2 "lockstep_buckets.py never" -p balance
    passes 2 "lockstep_buckets.py always device" -p balance
    passes 2 "lockstep_buckets.py always" -p balance --net 1:rate=10gbit
}

# bats test_tags=extra
@test "auto gives a script fewer bits on a slow link, and replays" {
    script_times 0+1
    needs torch
    passes 2 "local_steps.py with_loader 0" -p auto:leave_out=0,most_steps=2 \
        --net 1:rate=200kbit
    stderr_has "so auto uses 4 bits"
    expect 0 replay run
}

@test "advise knows that auto gives a script an overlap" {
    passes 2 local_times.py -p balance
    expect 0 advise run/job.json --scenario thin-link --json
    json_true <(echo "$output") '.auto | .steps == 4 and .overlap == 2'
}

# bats test_tags=extra
@test "the workers of an unseeded script build the same model, so none travels" {
    needs torch
    passes 2 unseeded.py -p auto
    cmp passed-0 passed-1
}

# bats test_tags=slow
@test "each run of an unseeded script is another, and an early seed stays" {
    needs torch
    passes 1 unseeded.py -p balance
    first=$(<passed-0)
    passes 1 unseeded.py -p balance
    [ "$(<passed-0)" != "$first" ]
    passes 1 "unseeded.py 77" -p balance
    grep -q '^77 ' passed-0
}

@test "keys and options that would have no effect are refused before the start" {
    local key
    for key in compress=int4 compress_back=int4 outer.momentum=0.5; do
        expect 3 run --dry-run --ddp --set "$key" -- true
        stderr_has "no effect with --ddp"
    done
    expect 7 run --dry-run --ddp -p balance:bits=4 -- true
    stderr_has "bits does not go with --ddp"
    expect 7 run --dry-run --ddp -p balance:steps=2,overlap=1 -- true
    stderr_has "overlap does not go with --ddp"
    expect 7 run --dry-run -p balance:steps=2,overlap=2 -- true
    stderr_has "overlap needs more steps than itself"
    for key in optimizer.clip_norm optimizer.clip_value outer.momentum; do
        expect 3 run --dry-run -p balance:steps=2 --set "$key=0.5" -- true
        stderr_has "no effect in lockstep"
        expect 0 run --dry-run -p local --set "$key=0.5" -- true
    done
}

@test "the bits of a policy follow error_feedback, as the job's codecs do" {
    local feedback
    for feedback in true false; do
        # A single worker has the same share in every run.
        set -- -q -n 1 --set "error_feedback=$feedback"
        ebsp run "$@" -r "bits-$feedback" -p balance:bits=4 \
            -- "$EBSP_BUILDDIR/tests/tools/shares" 20 >"$feedback"
        ebsp run "$@" -r "codecs-$feedback" -p balance \
            --set compress=int4 --set compress_back=int4 \
            -- "$EBSP_BUILDDIR/tests/tools/shares" 20 >expected
        diff expected "$feedback"
    done
    [ "$(cat true)" != "$(cat false)" ]
}

@test "ctl net gives a link to a worker that has shared memory, and takes it away" {
    local shares=$EBSP_BUILDDIR/tests/tools/shares
    hold 3
    bg log ebsp run -r run -n 2 -p balance -- "$shares"
    held 0 1
    expect 0 ctl run net 1:delay=1
    hold 20
    wait_for run/events.jsonl '"event":"push","rank":1,.*"bytes":[1-9]'
    expect 0 ctl run net 1:none
    release
    finish $!
    [ "$status" -eq 0 ]
    { "$shares" && grep '^line ' log; } |
        awk '{ d = $2 - last; last = $2 } END { exit !(NR == 2 && d * d < 1e-8) }'
}

# bats test_tags=extra
@test "parts that keep leaving in vain are held back for ever longer" {
    local shares=$EBSP_BUILDDIR/tests/tools/shares
    expect 0 run -r run -n 1 -p balance -- "$shares" -r 40 20000
    stdout_has "$("$shares" 40)"
    # They leave in the steps 1, 2, 4, 8, 16 and 32.
    [ "$(grep -c 'made again' run/log)" -eq 6 ]
}
