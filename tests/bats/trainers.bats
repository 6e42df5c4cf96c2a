#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# In lockstep the trainers learn, log and save what they do alone.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

# equals_alone CASE [WORKERS [OPTION...]]: with other shares in every round.
equals_alone() {
    need_newest_python
    passes "${2:-2}" "trainers.py $1" "${@:3}" \
        -p "$EBSP_BUILDDIR/tests/tools/restless.so"
}

# bats test_tags=extra
@test "the Hugging Face Trainer with LoRA, accumulation and padding" {
    equals_alone hugging_face
    json_true run/summary.json '.verdict.steps.cut == 0'
}

# bats test_tags=extra
@test "the Trainer with batch_rebalance and with group_by_length" {
    need_newest_python
    passes 2 'trainers.py hugging_face_by_length' -p balance:leave_out=0
    stdout_has 'result: as the script alone'
}

# bats test_tags=slow
@test "the Hugging Face Trainer goes on from its own checkpoint" {
    equals_alone hugging_face_resumed
}

# bats test_tags=slow
@test "accelerate with accumulation and a schedule" {
    equals_alone accelerate
}

# bats test_tags=slow
@test "Lightning with accumulation, clipping, a schedule and validation" {
    equals_alone lightning
    # The turns in which the lead makes no pass do not count as an evaluation.
    jq_true -s 'map(select(.event == "push" and .leads and .iteration > 1)) |
        any(.away == 0)' run/events.jsonl
}

# takes CASE WAY: the option --mini-batches is obeyed, and changes no result.
takes() {
    rm -rf shared-*
    equals_alone "$1" 2 --mini-batches "$2"
    # shellcheck disable=SC2016 # a variable of jq
    jq_true -s --arg way "$2" 'map(select(.event == "push")) |
        length > 0 and all((.whole == 1) == ($way == "whole"))' run/events.jsonl
}

# bats test_tags=extra
@test "accelerate gets whole mini-batches by an option" {
    takes accelerate whole
}

# bats test_tags=slow
@test "the trainers give the same with cut mini-batches" {
    takes hugging_face cut
    takes lightning cut
}

# bats test_tags=slow
@test "a trainer that accumulates is tested for state, and cut for its collective calls" {
    need_newest_python
    passes 2 'comparisons.py carries' -p balance:leave_out=0
    stdout_has 'result: not checked, because the script carries state'
    passes 2 'comparisons.py calls' -p balance:leave_out=0
    json_true run/summary.json '.verdict | .result == "same" and .steps.cut > 0'
}

# bats test_tags=extra
@test "a loss that fails on a part of a mini-batch gets whole ones" {
    need_newest_python
    passes 2 'comparisons.py fixed_size' -p balance
    stderr_has 'because the loss cannot be computed on a part'
    stderr_has 'accumulate_grad_batches to the number of workers'
    stdout_has 'result: as the script alone'
}

# bats test_tags=extra
@test "a later comparison finds what the first ones cannot, with a small worker" {
    need_newest_python
    # The steps, and those before the one that is compared: the last, or the 16th.
    for steps in 9:8 20:15; do
        passes 2 "comparisons.py late ${steps%:*}" -p balance:leave_out=0 --max-batch 1:1
        stderr_has 'one worker computes each mini-batch'
        stdout_has 'the first mini-batches were cut'
        [[ $output != *'too little memory'* ]]
        json_true run/summary.json ".verdict.steps.cut == ${steps#*:}"
    done
}

# bats test_tags=extra
@test "a worker loads only its share once its padding has proved harmless" {
    need_newest_python
    passes 2 'comparisons.py padding' -p balance:leave_out=0
    stdout_has 'result: as the script alone'
    [ "$(cat size-1)" -lt 80 ]
}

# bats test_tags=extra
@test "a loss that needs a row of the full length gets shares with their own padding" {
    need_newest_python
    passes 2 'comparisons.py padding packed' -p balance:leave_out=0
    stdout_has 'result: as the script alone'
    json_true run/summary.json '.verdict.steps.cut == 10'
}

# loses_in_a_window TRAINER WAY
loses_in_a_window() {
    need_newest_python
    rm -rf run shared-* passed-*
    echo 1 >do-crash-1
    expect 0 run -r run -n 2 --on-worker-loss drop \
        -p "$EBSP_BUILDDIR/tests/tools/restless.so" --mini-batches "$2" -- \
        "$python" "$programs/trainers.py" "$1"
    json_true run/summary.json '.workers_lost == 1'
    have_passed 1
}

# bats test_tags=extra
@test "the Trainer's worker is lost in a window, and the model is the same" {
    loses_in_a_window hugging_face auto
}

# bats test_tags=slow
@test "so it is with cut mini-batches, with Lightning and with accelerate" {
    loses_in_a_window hugging_face cut
    loses_in_a_window lightning auto
    loses_in_a_window accelerate whole
}

# outlasts 'CASE ARG...' 'FAULT-RANK@STEP...' OPTION...: with three workers.  A silent
# one returns, and enters again.  The second fault hits the lead in the last step of an
# epoch, and the third hits its successor in the last step of the run.
outlasts() {
    local program orders order verdict='.result == "same"'
    # With accelerate the loop is the script's own, and the run cannot see its variables.
    [ "$1" != accelerate ] || verdict='(.reasons | map(test("missed steps"))) == [true]'
    need_newest_python
    allow_lapses
    read -ra program <<<"$1"
    read -ra orders <<<"$2"
    rm -rf run shared passed-*
    for order in "${orders[@]}"; do echo "${order#*@}" >"do-${order%@*}"; done
    expect 0 run -r run -n 3 --on-worker-loss drop \
        -p "$EBSP_BUILDDIR/tests/tools/restless.so" "${@:3}" -- \
        "$python" "$programs/trainers.py" "${program[@]}" disturbed silences
    [ "$(grep -c 'cut rank=' run/log)" -eq 3 ]
    have_passed 2
    json_true run/summary.json ".verdict | $verdict and .affected_steps == 0"
}

# bats test_tags=extra
@test "short outages leave the Trainer's model and logs as they are alone" {
    outlasts 'hugging_face singly' 'silence-1@2 silence-0@7 crash-2@23'
}

# bats test_tags=extra
@test "a share whose divisor depends on a lost one is computed again, too" {
    outlasts 'lightning_coupled plain' 'silence-1@2 silence-0@15 crash-2@23'
    expect 0 chaos --check run
}

# bats test_tags=slow
@test "so is one that has gathered the lost rows" {
    outlasts lightning_coupled 'silence-1@2 silence-0@15 crash-2@23'
}

# bats test_tags=slow
@test "outages change nothing in windows, with Lightning and with accelerate" {
    outlasts hugging_face 'silence-1@0 silence-0@2 crash-2@8'
    outlasts 'lightning singly' 'silence-1@2 silence-0@9 crash-2@19'
    outlasts lightning 'silence-1@1 silence-0@5 crash-2@11'
    outlasts accelerate 'silence-1@1 silence-0@5 crash-2@14' --mini-batches whole
}

# bats test_tags=slow
@test "the three trainers with one, three and four workers" {
    local trainer workers
    for trainer in hugging_face accelerate lightning; do
        for workers in 1 3 4; do
            rm -rf shared-*
            equals_alone "$trainer" "$workers"
        done
    done
}

# bats test_tags=slow
@test "after local steps the trainers evaluate and save the workers' mean" {
    local trainer overlap
    need_newest_python
    for trainer in hugging_face accelerate lightning; do
        for overlap in 0 1; do
            rm -rf shared-*
            passes 2 "trainers.py $trainer local" \
                -p "balance:steps=2,overlap=$overlap"
            stderr_has "not that of the script alone"
            cmp model-0 model-1
        done
    done
}

# survives CASE [STEPS]: an epoch has three steps.  The lead dies after the first epoch,
# and its replacement enters in the second.  That one leads after the next
# death, and the run is stopped and resumed in the third epoch.  With STEPS the
# second death and the stop come so much later.
survives() {
    need_newest_python
    echo 3 >do-die-0
    echo 4 >do-await-1
    echo $((6 + ${2:-0})) >do-die-1
    echo $((7 + ${2:-0})) >do-pause-0
    bg log ebsp run -r run -n 2 -p "$EBSP_BUILDDIR/tests/tools/restless.so" \
        -- "$python" "$programs/trainers.py" "$1" disturbed
    within 200 test -e paused
    kill -TERM "${pids[0]}"
    wait_for log "saving a checkpoint"
    touch go
    finish "${pids[0]}"
    json_true run/summary.json '.workers_lost == 2'
    have_passed 0
    expect 0 run --resume run -n 1
    have_passed 1
}

@test "the Hugging Face Trainer takes a replacement, and is resumed" {
    survives hugging_face
}

# bats test_tags=slow
@test "a Trainer with a loader that accelerate has not prepared is resumed" {
    survives hugging_face_unprepared
}

# bats test_tags=extra
@test "Lightning takes a replacement, and is resumed" {
    survives lightning
}

# bats test_tags=extra
@test "accelerate takes a replacement, and is resumed" {
    # Its loader reads ahead, so the replacement enters, and the run stops, only
    # between two epochs.
    survives accelerate 3
}

# bats test_tags=slow
@test "a trainer's worker rests, and gets the final state" {
    need_newest_python
    for trainer in hugging_face lightning; do
        rm -rf shared-*
        passes 2 "trainers.py $trainer" \
            -p "$EBSP_BUILDDIR/tests/tools/restless.so:rest=4"
        stderr_has "it rests"
    done
}

# bats test_tags=slow
@test "ebsp check proves the three trainers, and they save nothing" {
    need_newest_python
    for trainer in hugging_face accelerate lightning; do
        for way in 'cut:which is rounding' 'whole:goes whole to one worker'; do
            expect 0 check -n 1 -p balance --mini-batches "${way%:*}" -- \
                "$python" "$programs/trainers.py" "$trainer"
            stdout_has "${way#*:}"
        done
        [ -z "$(find . -path './saved/*' -type f)" ]
    done
}

# bats test_tags=slow,live
@test "one worker evaluates for a trainer, may be lost there, and all agree" {
    local trainer
    need_newest_python
    for trainer in hugging_face lightning; do
        rm -f passed-* evaluated
        expect 0 run -r "run-$trainer" -n 3 -p balance:leave_out=0 \
            --on-worker-loss drop \
            --max-batch 0:1 --max-batch 1:8 --max-batch 2:8 -- \
            "$python" "$programs/evaluations.py" "$trainer"
        stderr_has "evaluates for all because it is the fastest"
        stderr_has "because the evaluation calls ebsp.mean"
        have_passed 2
    done
}

# bats test_tags=slow
@test "a trainer goes on without a convenience that one worker lacks" {
    local trainer
    need_newest_python
    for trainer in hugging_face lightning; do
        rm -rf shared-*
        passes 2 "renamed.py $trainer" \
            -p "$EBSP_BUILDDIR/tests/tools/restless.so"
        stderr_has "goes on without leaving its evaluations to one worker"
        [ "$(grep -c "training goes on without" <<<"$stderr")" -eq 1 ]
        json_true run/summary.json '.verdict | .result == "same" and
            any(.reasons[]; test("untested .* 99.0.0"))'
    done
}

# subclass_alone CLASS...: later runs of these are compared with this one.
subclass_alone() {
    need_newest_python
    "$python" "$programs/subclasses.py" "$@"
}

# subclass CLASS OPTION...
subclass() {
    rm -rf run
    expect 0 run -r run -n 2 -p balance:leave_out=0 "${@:2}" \
        -- "$python" "$programs/subclasses.py" "$1"
    [ ! -e "$1" ] || stdout_has "equal to $1"
}

# bats test_tags=extra
@test "a Trainer whose overrides keep no state gets whole mini-batches" {
    subclass_alone Stateless Patched
    local kind
    for kind in Stateless Patched; do
        subclass "$kind"
        stdout_has 'result: no difference found'
        jq_true -s 'map(select(.event == "push")) |
            length > 0 and all(.whole == 1)' run/events.jsonl
    done
}

# bats test_tags=slow
@test "its overrides also hold for cut mini-batches, and in the test of the cut" {
    BATCH=4 subclass_alone Stateless
    BATCH=4 subclass Stateless --mini-batches cut
    stdout_has 'result: no difference found'
    json_true run/summary.json '.verdict.steps.compared > 0'
}

# bats test_tags=slow
@test "overrides that keep state get split calls or cut mini-batches, or are named" {
    subclass_alone Buffering
    subclass Buffering
    subclass Buffering --mini-batches cut
    stderr_has "the trainer's _prepare_inputs keeps state"
    subclass Hiding
    stdout_has 'result: not checked'
    stderr_has "_prepare_inputs changes the trainer's turn"
    stderr_has 'get_batch_samples gives other results'
}

# bats test_tags=slow
@test "the lists that an override logs are merged, and other metrics are named" {
    subclass_alone Noting
    subclass Noting
    stderr_has 'metrics of its own in meter'
    [[ $stderr != *'own in noted'* ]]
    touch crash
    subclass Noting
    [ ! -e crash ]
    rm Noting
    BATCH=4 subclass Noting --mini-batches cut
    stderr_has 'metrics of its own in noted'
}

# bats test_tags=slow
@test "a Trainer whose overrides give no gradient to compare is told so" {
    need_newest_python
    BATCH=4 subclass Flat --mini-batches cut
    stdout_has 'result: no difference found'
    json_true run/summary.json '.verdict.steps | .cut > 0 and .compared == 0'
}

# bats test_tags=extra
@test "Lightning shuffles as alone if its loader has a generator of its own" {
    need_newest_python
    cat >train.py <<'END'
import torch, lightning
class Model(lightning.LightningModule):
    def training_step(self, x):
        return (self.layer(x) - x[:, :1] ** 2).square().mean()
    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.1)
torch.manual_seed(0)
for n_samples, limit in (32, 1.0), (30, 2):
    model = Model()
    model.layer = torch.nn.Linear(3, 1)
    loader = torch.utils.data.DataLoader(
        torch.randn(n_samples, 3), 8, True, generator=torch.Generator().manual_seed(1))
    lightning.Trainer(max_epochs=3, limit_train_batches=limit, barebones=True).fit(model, loader)
    print("weights", *(f"{x:.3f}" for x in model.layer.weight[0]))
END
    "$python" train.py | grep weights >alone
    expect 0 run -n 2 -- "$python" train.py
    diff alone <(grep '^weights' <<<"$output")
}
