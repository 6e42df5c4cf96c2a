#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# An unchanged program is dealt whole steps under bsp, ssp and elasticbsp.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python
load jobs
load program

# use CASE: puts it into $command.
use() {
    need_newest_python
    unset EBSP_LIBRARY PYTHONPATH
    rm -rf run out
    command=(-- "$python" "$programs/dealt_steps.py" out "$1")
}

# has_model NUMBER...: out/model has them, to rounding.
has_model() {
    paste <(printf '%s\n' "$@") out/model |
        awk 'NF != 2 || !(($1 - $2) ^ 2 <= 1e-9 * (1 + $1 ^ 2)) { exit 1 }' ||
        ! cat out/model
}

# has_counts CLOCK: each of the 24 samples was trained on three times.
# shellcheck disable=SC2046 # a word for each sample
has_counts() { has_model $(seq 24 | sed 's/.*/3/') "$1"; }

# takes_steps N: the run has taken each of these once, and repeats its actions.
takes_steps() {
    each_batch_once 1 "$1"
    ebsp replay run >replayed
}

# trains CASE STEPS CLOCK OPTION...: after each epoch the model has all steps.
trains() {
    use "$1"
    expect 0 run -r run -n 2 --on-worker-loss abort "${@:4}" "${command[@]}"
    has_counts "$3"
    diff <(seq 3) out/epochs
    takes_steps "$2"
}

# begin OPTION...: the run is held in the fifth step of each worker.
begin() {
    use "${script:-plain}"
    hold 5
    bg log ebsp run -r run -n 2 -p bsp "$@" "${command[@]}"
    run=$!
    held 0 1
}

ends_as_alone() {
    release
    finish "$run"
    cat log
    [ "$status" -eq 0 ]
    has_counts 2556
    diff <(seq 3) out/epochs
    takes_steps 72
}

# bats test_tags=torches,extra
@test "workers skip each other's steps, and the schedule counts all" {
    trains plain 72 2556 -p bsp
    stdout_has 'loaded 37 computed 37'
    stdout_has 'stepped side by side, which acts like stale gradients'
    stdout_has '72 steps were pushed; each has missed 0.5 steps of other workers'
    json_true run/summary.json '.status == "done" and .samples == 72'
}

# bats test_tags=extra
@test "each worker steps its own optimizer, and the movements are added" {
    use fitted
    WEIGHT=1 "$python" "$programs/dealt_steps.py" rounds fitted_in_rounds
    expect 0 run -r run -n 2 -p bsp "${command[@]}"
    # shellcheck disable=SC2046 # a word for each weight
    has_model $(cat rounds/model)
}

# bats test_tags=extra
@test "--movements averages them instead, and is refused in lockstep" {
    use fitted
    WEIGHT=0.5 "$python" "$programs/dealt_steps.py" rounds fitted_in_rounds
    expect 0 run -r run -n 2 -p bsp --movements average "${command[@]}"
    # shellcheck disable=SC2046 # a word for each weight
    has_model $(cat rounds/model)
    expect 3 run -p balance --movements add "${command[@]}"
    stderr_has 'use it with a policy such as -p elasticbsp'
}

# bats test_tags=extra
@test "an optimizer's copy of the weights gets the steps of the others" {
    trains master_weights 72 72 -p bsp
}

# bats test_tags=extra
@test "bench shows the staleness of the verdict" {
    use plain
    expect 0 bench -o bench -n 2 -p bsp --seeds 1 "${command[@]}"
    json_true bench/bench.json '.cells[0] | .mean_staleness == 0.5 and .max_staleness == 1'
}

# bats test_tags=torches,extra
@test "a step has all mini-batches of its accumulation" {
    trains accumulating 12 198 -p elasticbsp
}

# bats test_tags=extra
@test "the Trainer of Hugging Face is dealt steps, and only the lead saves" {
    trains hugging_face 36 72 -p elasticbsp
    diff <(printf 'checkpoint-%s\n' 24 36) <(ls out/trainer)
}

# bats test_tags=extra
@test "a resumed Trainer keeps the checkpoints that it has" {
    use hugging_face
    expect 0 run -r run -n 1 -p bsp "${command[@]}"
    expect 0 run --resume run
    has_counts 72
    diff <(printf 'checkpoint-%s\n' 24 36) <(ls out/trainer)
}

# bats test_tags=extra
@test "so are Lightning and accelerate" {
    trains lightning 72 72 -p ssp
    [ "$(find out -name '*.ckpt' | wc -l)" -eq 1 ]
    expect 0 run --resume run --on-worker-loss abort
    has_counts 72
    trains accelerate 36 72 -p dssp
}

# bats test_tags=extra
@test "any policy with a common model takes each step once" {
    local policy
    for policy in asp ssp:staleness=1 elasticbsp:between=accumulate backup; do
        trains plain 72 2556 -p "$policy" --slow 1:2
    done
}

# bats test_tags=extra
@test "a worker that waits for the end of an epoch stays in the policy" {
    trains odd 9 36 -p bsp
    json_true run/summary.json '.samples == 72 and .updates == 6'
    jq_true -s '[.[] | select(.event == "join")] | length == 2' run/events.jsonl
}

# bats test_tags=extra
@test "no step is lost when a slow worker leaves the end of an epoch to the others" {
    trains plain 72 2556 -p asp --pace 5 --slow 1:20
}

# bats test_tags=extra
@test "parameter servers add the movements, too" {
    trains odd 9 36 -p bsp --servers 2
}

# bats test_tags=extra
@test "balance and auto name both remedies for one sample in a step" {
    use plain
    expect 0 run -r run -n 2 -p balance "${command[@]}"
    stderr_has 'which is exact, or use -p elasticbsp'
    use lightning
    expect 0 run -r run -n 2 -p auto "${command[@]}"
    stderr_has 'which is exact, or use -p elasticbsp'
    [[ $output != *'result: different'* ]]
}

# bats test_tags=extra
@test "local steps are dealt, but a policy without a common model is refused" {
    use plain
    expect 0 run -r run -n 2 -p local:steps=5 "${command[@]}"
    takes_steps 72
    expect 3 run -n 2 -p gossip "${command[@]}"
    stderr_has 'policy "gossip" has no common model'
}

# bats test_tags=extra
@test "no own step gets an earlier mini-batch, however the loop reads" {
    local case
    for case in processes stream ahead endless scaled; do
        trains "$case" 72 2556 -p bsp
    done
    use stored
    expect 0 run -r run -n 2 -p bsp "${command[@]}"
    takes_steps 72
    json_true <(sort -n out/model | head -n 24 | jq -s) 'min >= 2 and max == 3'
}

# bats test_tags=extra
@test "a step ends with the next mini-batch if an optimizer sits it out" {
    trains two_optimizers 72 24 -p bsp
}

# bats test_tags=extra
@test "what the script changes between steps counts once" {
    use between_steps
    expect 0 run -r run -n 2 -p bsp "${command[@]}"
    json_true <(tail -n 1 out/model) '. > 72 + 600 and . <= 72 + 720'
}

# bats test_tags=extra
@test "a loop without a loader ends at its own count" {
    use no_loader
    expect 0 run -r run -n 2 -p asp "${command[@]}"
    takes_steps 72
    json_true <(tail -n 1 out/model) '. == 71 or . == 72'
}

# bats test_tags=extra
@test "the lead goes on alone when the script trains other parameters" {
    use two_models
    expect 0 run -r run -n 2 -p bsp "${command[@]}"
    stderr_has 'the lead worker goes on alone'
    has_counts 2556
    use unfreezing
    expect 0 run -r run -n 2 -p bsp "${command[@]}"
    has_counts 48
}

# bats test_tags=extra
@test "the lead takes the step of a lost worker if it has not skipped it yet" {
    begin --on-worker-loss drop
    kill -KILL "$(pid_of 1)"
    ends_as_alone
}

@test "the replacement of a lost lead takes its step, and another worker saves" {
    begin
    kill -KILL "$(pid_of 0)"
    ends_as_alone
    grep 'what the lost lead had not saved' log
    [[ $(<log) != *'starts again'* ]]
}

# bats test_tags=extra
@test "a worker that waits for the step of a lost lead is its only successor" {
    use plain
    hold 3
    bg log ebsp run -r run -n 2 -p asp "${command[@]}"
    run=$!
    held 0 1
    hold 99 1
    while_running jq_true -s 'any(.event == "release" and .iteration == 22)' \
        run/events.jsonl
    kill -KILL "$(pid_of 0)"
    ends_as_alone
    [ "$(grep 'lost lead' log | grep -o 'worker [0-9]')" = 'worker 1' ]
}

# bats test_tags=extra
@test "without a replacement a worker starts again for a step that it has skipped" {
    begin --on-worker-loss drop
    kill -KILL "$(pid_of 0)"
    ends_as_alone
    grep 'worker 1 .* starts again, because all programs have skipped step 9' log
}

# bats test_tags=extra
@test "a worker whose push is lost with its connection pushes it again" {
    begin
    cut_off 0
    ends_as_alone
    json_true run/summary.json '.per_worker[0].rejoins == 1 and .workers_lost == 0'
    [[ $(<log) != *'starts again'* ]]
}

# bats test_tags=extra
@test "an added worker skips the steps that are done" {
    begin
    ebsp ctl run add-worker local
    hold 20
    while_running grep -q '"event":"ready","rank":2' run/events.jsonl
    ends_as_alone
}

# bats test_tags=extra
@test "the lead trains on when another program stops early" {
    use stopping
    STOPS=1 expect 0 run -r run -n 2 -p bsp "${command[@]}"
    json_true <(tail -n 1 out/model) '. == 71 or . == 72'
    [[ $stderr != *'starts again'* ]]
}

# bats test_tags=extra
@test "without its journal a resumed script that stops in the finished steps fails the run" {
    use stopping
    expect 0 run -r run -n 2 -p bsp "${command[@]}"
    expect 0 run --resume run
    rm run/journal
    expect 1 run --resume run
    stderr_has 'has ended while it repeated the finished steps'
}

# bats test_tags=extra
@test "a replacement that resumes by itself is refused, and the run says what it lacks" {
    script=resuming begin --max-restarts 1
    kill -KILL "$(pid_of 0)"
    release
    finish "$run"
    cat log
    [ "$status" -eq 0 ]
    grep 'if the program resumes by itself' log
    grep 'step 9 is left out, because no program can go back to it' log
    takes_steps 24
}

# bats test_tags=extra
@test "a worker gets the learning rate of the lead, also after a resume" {
    STOPS=1 script=annealing begin
    hold 28
    held 0 1
    kill -TERM "$run"
    finish "$run"
    release
    STOPS=0 expect 0 run --resume run
    # Each time that a rate has fallen, a step may come before the correction.
    json_true <(tail -n 1 out/model) '. >= 69 and . <= 72'
}

# bats test_tags=extra
@test "the files of a tokenizer are drafts, too" {
    use tokenizer
    expect 0 run -r run -n 2 -p bsp --on-worker-loss abort "${command[@]}"
    [ -s out/0-23/tokenizer.json ]
    [ -e out/0-23/vocab.json ]
    run -1 compgen -G 'out/1-*'
}

@test "a resumed run takes the steps that its checkpoint lacks" {
    begin
    hold 20
    held 0 1
    kill -TERM "$run"
    finish "$run"
    release
    bg log ebsp run --resume run
    run=$!
    ends_as_alone
}
