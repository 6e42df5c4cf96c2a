#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# An unchanged loop that does not accumulate has its modules' calls split.
# shellcheck disable=SC2154,SC2034 # variables of the loaded files
load ebsp
load python
load jobs
load loops

loops=split_loops.py
verdict="as the script alone"

# splits WORKERS CASE...: as `shares`, and without any warning of ebsp.
splits() {
    shares "$@"
    if grep -E 'warning:|BAD DATA' <<<"$stderr"; then return 1; fi
    stdout_has "split calls had about"
    json_true run/summary.json 'all(.per_worker[]; .samples > 0)'
}

# says CASE TEXT [OPTION...]: the run gives the model of the script alone, and one warning.
says() {
    rm -rf run out alone
    alone "$1"
    expect 0 run -r run -n 2 -p "$restless" "${@:3}" "${command[@]}"
    equals_alone
    stderr_has "$2"
    [ "$(grep -c warning <<<"$stderr")" -eq 1 ]
}

# loses WORKERS VICTIM PLACE...: the others complete the step, and none starts again.
loses() {
    local place
    alone lost
    script_shares 1:1
    for place in "${@:3}"; do
        rm -rf run out
        VICTIM=$2 PLACE=$place expect 0 run -r run -n "$1" -p "$restless" --max-restarts 0 \
            "${command[@]}"
        equals_alone
        stdout_has "result: $verdict"
        json_true run/summary.json '.workers_lost == 1 and .verdict.affected_steps == 0'
    done
}

# bats test_tags=heavy,torches
@test "a script sees whole mini-batches, and logs what it logs alone" {
    splits 2 epoch_loss masked_mean coupled own_random_state own_batches mean_over_boxes \
        processes ahead counted side_loader batch_of_objects loader_lookalike data_init \
        closure lbfgs
}

@test "a usual step needs three round trips: for outputs, their gradients and the sum" {
    need_newest_python
    script_shares 1:1
    expect 0 run -r run -n 2 -p "$restless" -- "$python" "$programs/round_trips.py"
    stdout_has 'answers: 3'
}

@test "a worker that is alone makes its step before the run has answered" {
    need_newest_python
    hold 9
    bg log ebsp run -r run -n 1 -- "$python" "$programs/round_trips.py"
    while_running grep -q 'made step 9' log
    run ! grep 'made step 10' log
    release
    finish "${pids[-1]}"
    json_true run/summary.json '.updates == 24 and .verdict.result == "same"'
}

# bats test_tags=heavy,torches
@test "a call that fails its test is left to its children" {
    splits 2 running_scale centred returns_loss padded_in_model noisy with_iterator hooked \
        conditioned inner_backward used_object structured sequence_first squeezed normed tied \
        switched hooked_later attached_loss mixes_by_chance renormed beside_thread \
        centred_later
}

# The lead's tests of these calls cost as much as the splits of three epochs save.
# bats test_tags=torches,heavy
@test "numbers that change, a penalty and unlike shapes leave something to split" {
    EPOCHS=12 splits 2 scheduled penalty other_shapes
}

# bats test_tags=torches,heavy
@test "several networks, penalties, checkpoints and unlike data give the lead's model" {
    splits 2 gan weighed_by_gradient adversarial checkpoints reentrant autocast \
        attacked attacked_often attacked_later adapter outer_adapter other_data \
        other_data_later other_rates lead_evaluates dropout
    stdout_has "apart from the random numbers of dropout"
}

# The round trips of a split take 0.2 s.  It saves 1 s of one call, and nothing of the other.
@test "by the real clock a long call is split, and a short one stays whole" {
    real_times
    script_shares 1:1
    alone long_and_short
    expect 0 run -r run -n 2 -p "$restless" --net 1:delay=30 "${command[@]}"
    equals_alone
    stdout_has "last rows: 4 8"
    stdout_has "result: $verdict"
}

# bats test_tags=extra
@test "three workers split calls, also under accelerate and torch.compile" {
    splits 3 epoch_loss gan structured sequence_first other_data prepared compiled
}

# bats test_tags=extra
@test "a loop with an optimizer of its own is split, and hears that it has no checkpoint" {
    shares 2 own_optimizer
    stderr_has "no checkpoint can be taken, so a failure loses the work: the program has no"
    [ ! -e run/checkpoints/last ]
}

# bats test_tags=extra
@test "such a loop is refused under another policy" {
    alone own_optimizer
    expect 1 run -n 2 -p elasticbsp "${command[@]}"
    stderr_has "the script trains without an optimizer of PyTorch: run it with -p balance"
}

# bats test_tags=extra
@test "a loop that accumulates is split only if the user asks for that" {
    shares_accumulated() {
        rm -rf run out
        expect 0 run -r run -n 2 -p "$restless" "$@" "${command[@]}"
        equals_alone
    }
    alone objects_accumulated
    shares_accumulated
    [[ $output != *"split calls"* ]]
    shares_accumulated --mini-batches split
    stdout_has "split calls had about 100%"
}

# bats test_tags=extra
@test "with exact BatchNorm a slow worker may compute a single row" {
    alone few_rows
    script_shares 3:1
    expect 0 run -r run -n 2 -p "$restless" "${command[@]}"
    equals_alone
    json_true <(quick_jq -s . run/events.jsonl) 'any(.event == "push" and .samples == 1)'
}

# bats test_tags=extra
@test "local BatchNorm is named by the verdict" {
    alone epoch_loss
    script_shares 1:1
    expect 0 run -r run -n 2 -p "$restless" --batch-norm local "${command[@]}"
    stdout_has "different from the script alone, because BatchNorm normalizes each share"
}

# bats test_tags=extra
@test "a run says why it gains nothing" {
    says all_coupled "one worker computes all mini-batches, because Wrapper stays whole"
    stdout_has "the run has not helped"
    stdout_has "because Wrapper stays whole"
    [[ $output != *"too short to share"* ]]
    says single "one worker computes all mini-batches, because they have too few samples"
    says uncalled "one worker computes all mini-batches, because the program computes in"
    says large_output "than the split saves: run with --mini-batches cut" --net 1:rate=100mbit
    EBSP_TEST_ADVICE=0 says slow_loader \
        "leaves split calls no gain: give the loader more processes, or run with"
    says coupled "because the run has --mini-batches whole" --mini-batches whole
    says own_batches "workers that split calls take no local steps" -p "$restless:steps=2"
    says own_batches "in spite of --max-batch" --max-batch 1:4
}

# bats test_tags=extra
@test "compiled code with a BatchNorm stays whole with a note, or is split on request" {
    alone compiled_norm
    expect 0 run -r run -n 2 -p "$restless" "${command[@]}"
    equals_alone
    stderr_has "a compiled module stays whole, because compiled code hides its BatchNorm"
    expect 0 run -r sync -n 2 -p "$restless" --batch-norm sync "${command[@]}"
    equals_alone
    stdout_has "split calls had about 100%"
}

# bats test_tags=extra
@test "the verdict rests on a test that is repeated" {
    alone couples_later
    script_shares 1:1
    expect 0 run -r run -n 2 -p "$restless" "${command[@]}"
    stdout_has "not checked, because calls of Wrapper were split, but it has failed a later test"
}

# bats test_tags=extra
@test "a worker whose script changes the weights otherwise leaves, and its steps are made again" {
    alone other_weights
    script_shares 1:1
    expect 0 run -r run -n 2 -p "$restless" "${command[@]}"
    stderr_has 'its script changes "0.weight" otherwise'
    json_true run/summary.json '.per_worker[1].left_out | test("^it was removed: its script")'
    equals_alone
    stdout_has "result: $verdict"
}

# bats test_tags=extra
@test "an error in ebsp's own work ends the sharing, with one warning" {
    says unreadable "the workers split no further call, because ebsp has failed in one"
    stdout_has "result: $verdict"
}

@test "the lead computes the rows of a worker that is lost in the backward pass" {
    loses 2 1 first-backward
}

@test "and of one that is lost before it" {
    loses 2 1 loss
}

@test "the successor of a lost lead makes the backward pass" {
    loses 2 0 first-backward
}

# bats test_tags=extra
@test "a worker may be lost anywhere in a step" {
    loses 2 1 first-forward second-backward
    loses 2 0 second-forward loss second-backward
}

# bats test_tags=extra
@test "so it may beside two others" {
    loses 3 2 second-forward second-backward first-backward
    loses 3 0 second-backward first-backward
}

# bats test_tags=extra,torches
@test "a resumed loop ends at its own count, and splits its calls again" {
    verdict='no difference found$'
    resumes counted
    grep "split calls had about" log
    # The first mini-batch shows the policy that the lead has room for a whole one.
    sed -n '/"resumed":1/,$p' run/events.jsonl |
        jq_true -s 'map(select(.event == "push" and .leads)) | first | .samples == .total'
}

# bats test_tags=extra
@test "a replacement replays the steps that are done, and computes again" {
    replaces processes
    json_true run/summary.json '.per_worker[1].samples > 60'
}

# bats test_tags=extra
@test "a worker may rest until the end, and the lead may hand over" {
    local who
    alone counted
    for who in 0 1; do
        rm -rf run out
        expect 0 run -r run -n 2 -p "$restless:rest=6,who=$who" "${command[@]}"
        stderr_has "it rests"
        equals_alone
    done
}

# bats test_tags=extra
@test "without -p each sample counts once, and a worker rests if nothing is split" {
    alone own_batches
    expect 0 run -r run -n 2 "${command[@]}"
    json_true run/summary.json '[.per_worker[].samples] | add == 216 and min > 0'
    EPOCHS=6 alone all_coupled
    EPOCHS=6 expect 0 run -r idle -n 2 "${command[@]}"
    stderr_has "it rests"
}

# bats test_tags=extra
@test "with a limit a loop is cut from its start, and ebsp check tests it" {
    alone counted
    expect 0 run -r run -n 2 --max-batch all:4 "${command[@]}"
    equals_alone
    json_true <(quick_jq -s . run/events.jsonl) \
        'map(select(.event == "push").samples) | max == 4'
    expect 0 check -n 2 -p balance --max-batch all:4 "${command[@]}"
    stdout_has 'which is rounding'
}
