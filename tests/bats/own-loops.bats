#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# An unchanged loop joins by itself, and skips the passes of other workers.
# shellcheck disable=SC2154,SC2034 # variables of the loaded files
load ebsp
load python
load jobs
load loops

loops=own_loops.py
verdict="no difference found"

# bats test_tags=heavy,torches
@test "loops share whole mini-batches, one training after the other" {
    shares 2 accumulating processes stream ready stored ahead zipped changing \
        no_loader clipped_early two_optimizers scaled counted \
        two_phases autocast inferred late normalized lengths
    [[ $output != *"none were compared"* ]]
    grep -E '^accumulating loaded (.*) computed \1$' <<<"$output"
}

# bats test_tags=extra
@test "a worker skips mini-batches of two shapes, and computes about half of all" {
    script_shares 1:1
    shares 2 buckets
    [[ $output =~ buckets\ loaded\ 0\ computed\ ([0-9]+) ]]
    ((BASH_REMATCH[1] < 549 * 6 / 10))
}

@test "a resumed loop ends at its own count, and keeps its earlier checkpoints" {
    resumes counted
}

# bats test_tags=extra
@test "a run that has joined at its loader is resumed with skipped passes" {
    begin 2 prepared --mini-batches cut
    kill -TERM "$run"
    finish "$run"
    release
    expect 0 run --resume run --mini-batches auto
    equals_alone
}

# bats test_tags=extra
@test "with local steps a loop shares its work, and the verdict says that it differs" {
    alone counted
    expect 0 run -r run -n 2 -p "$restless:steps=2" --on-worker-loss abort "${command[@]}"
    stdout_has "result: different"
    [[ $stderr != *removed* ]]
    [ "$(samples_of 1)" -gt 0 ]
}

# bats test_tags=extra
@test "a finished loop is extended" {
    alone prepared
    EPOCHS=2 expect 0 run -r run -n 2 -p "$restless" "${command[@]}"
    cp out/prepared first
    expect 0 run --resume run
    # The function has ended inside an outer loop, so the final state lacks its variables.
    stdout_has "apart from the script's variable"
    cmp first out/prepared.earlier-*
    rm out/prepared.earlier-*
    equals_alone
}

# bats test_tags=extra
@test "three workers share loops, also under accelerate and torch.compile" {
    shares 3 normalized changing clipped_early two_optimizers processes prepared compiled
}

# bats test_tags=extra
@test "a module may make its backward pass itself" {
    alone inner_backward
    expect 0 run -r run -n 2 -p "$restless" "${command[@]}"
    equals_alone
}

# bats test_tags=extra
@test "a worker whose mini-batches come after an early step is not timed" {
    alone changing
    script_shares 1:1
    expect 0 run -r run -n 2 -p "$restless" "${command[@]}"
    equals_alone
    jq_true -s 'map(select(.event == "push" and .samples == 0 and .steps > 1)) |
        any(.trial | not) and all(.untimed)' run/events.jsonl
}

# bats test_tags=extra
@test "a loop that uses its gradients after each pass goes on with split calls" {
    replaces clipped_early
    grep "split calls had" log
}

# bats test_tags=extra
@test "with --mini-batches whole such a loop keeps whole mini-batches" {
    alone clipped_early
    script_shares 1:1
    expect 0 run -r run -n 2 -p "$restless" --mini-batches whole "${command[@]}"
    equals_alone
    [[ $output != *"split calls had"* ]]
    [ "$(samples_of 1)" -gt 0 ]
}

# bats test_tags=extra
@test "without -p a loop runs under balance, and each sample counts once" {
    alone counted
    expect 0 run -r run -n 2 "${command[@]}"
    equals_alone
    json_true run/summary.json '.policy == "balance"'
    [ "$(samples_of 1)" -gt 0 ]
    [ $(($(samples_of 0) + $(samples_of 1))) -eq 160 ]
    expect 3 run -n 1 --no-auto-join "${command[@]}"
}

# bats test_tags=extra
@test "the worker before a lost one computes its mini-batches" {
    begin 3 counted --max-restarts 0
    kill -KILL "$(pid_of 1)"
    release
    ends_as_alone
}

# bats test_tags=extra,torches
@test "after the loss of the lead the step is made again" {
    begin 2 counted
    kill -KILL "$(pid_of 0)"
    release
    ends_as_alone
}

# bats test_tags=extra
@test "a replacement replays the steps that are done, and computes again" {
    replaces processes
}

# bats test_tags=extra
@test "a worker may rest until the end, and the lead may hand over" {
    local who
    alone accumulating
    for who in 0 1; do
        rm -rf run out
        expect 0 run -r run -n 2 -p "$restless:rest=6,who=$who" "${command[@]}"
        stderr_has "it rests"
        equals_alone
    done
}

# bats test_tags=extra
@test "a lead whose script reads tensors does not hand over to one that has skipped passes" {
    alone counted
    expect 0 run -r run -n 2 -p "$restless:rest=6,who=0" "${command[@]}"
    equals_alone
    json_true <(jq -s . run/events.jsonl) 'all(.[] | select(.leads); .rank == 0)'
}

@test "a loop that a skipped pass misleads goes on with split calls before harm is done" {
    verdict="as the script alone" shares 2 carried positioned
}

@test "a loop whose model changes a buffer or a metric splits calls before a step is shared" {
    alone codebook counter queue spectral scored
    expect 0 run -r run -n 2 -p "$restless" --on-worker-loss abort "${command[@]}"
    equals_alone
    grep -x "result: as the script alone" <<<"$output"
    [[ $stderr != *buffer* ]]
    [ "$(samples_of 1)" -gt 0 ]
}

# bats test_tags=extra
@test "a constant buffer lets the workers skip, and one that begins to change ends that" {
    shares 2 constant
    [[ $output != *"split calls had"* ]]
    rm -r run alone out
    EPOCHS=6 alone warmed_up
    EPOCHS=6 expect 0 run -r run -n 2 -p "$restless" "${command[@]}"
    stderr_has 'split calls, because the buffer "1.kept" has begun to change'
    equals_alone
    stdout_has "result: $verdict"
}

# bats test_tags=extra
@test "a later comparison finds a history, and the run takes its steps back" {
    alone remembering
    expect 0 run -r run -n 2 -p "$restless" "${command[@]}"
    stderr_has "split calls, because skipped passes have misled the script"
    equals_alone
    stdout_has "result: $verdict"
    # Worker 1 has computed in the steps that were taken back.
    # shellcheck disable=SC2016 # a variable of jq
    jq_true -s '(map(.event) | index("recover")) as $i | .[$i].undone > 0 and
        any(.[:$i][]; .event == "push" and .rank == 1 and .samples > 0)' run/events.jsonl
}

# bats test_tags=extra
@test "a run that has a checkpoint goes back to that, and doubts it" {
    alone remembering
    hold 2
    bg log ebsp run -r run -n 2 -p "$restless" "${command[@]}"
    run=$!
    held 0 1
    bg saving ebsp ctl run checkpoint
    while_running grep -q checkpoint run/log
    release
    verdict="not checked, because the run could go back only to a checkpoint" ends_as_alone
    grep "goes back by .* to run/checkpoint-" log
}

@test "workers load what they skip if that is free, so a count of tokens is right" {
    script_loading free
    shares 2 own_tokens
    stdout_has "own_tokens loaded 186"
}

# bats test_tags=extra
@test "they also do so before a worker would be removed for its count" {
    local step=4
    export EPOCHS=12
    alone own_tokens
    hold "$step"
    bg log ebsp run -r run -n 2 -p "$restless" --on-worker-loss abort "${command[@]}"
    run=$!
    while_running grep -q 'rank=1 waits to enter' run/log
    until has_had 1 ready 2; do
        hold $((++step))
        held 0
    done
    release
    ends_as_alone
    [ "$(samples_of 1)" -gt 0 ]
    [[ $(<log) != *@(removed|split calls)* ]]
}

# bats test_tags=extra
@test "with --mini-batches whole a worker that is misled leaves instead" {
    alone carried
    expect 0 run -r run -n 2 -p "$restless" --mini-batches whole "${command[@]}"
    equals_alone
    stderr_has "it cannot share the work, because its loss depends on earlier mini-batches"
}

# bats test_tags=extra
@test "a loop shares its work if its augmentation uses earlier samples" {
    alone mosaic
    script_shares 1:1
    expect 0 run -r run -n 2 -p "$restless" "${command[@]}"
    [[ $stderr != *@(removed|one worker computes all)* ]]
    [ "$(samples_of 1)" -gt 0 ]
    stdout_has "not checked, because the workers' first losses could not be compared"
}

# bats test_tags=extra
@test "a loop without a backward pass is refused" {
    alone own_gradients
    expect 1 run -n 1 "${command[@]}"
    stderr_has "in place of torch.autograd.grad"
}

# bats test_tags=extra
@test "a loop leaves the run to a later part of the command that has a trainer" {
    alone stream
    cp "$programs/own_loops.py" second.py
    expect 0 run -r run -n 1 -- sh -c \
        "${command[*]:1} && $python second.py out prepared"
    stderr_has "this loop trains without the run"
}
