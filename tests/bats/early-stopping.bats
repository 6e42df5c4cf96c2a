#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Validation samples, early stopping, and the best model that a run keeps.
# shellcheck disable=SC2016 # variables of jq
load ebsp
load jobs
use_quick_kernels

# noisy_job FILE [JQ-FILTER]: clouds that overlap, so that more training does not
# help for long.
noisy_job() {
    blobs_job "$1" '.data += {spread: 3, validation: 0.25} | .epochs = 100000 |
        .early_stopping = 4 | '"${2:-.}"
}

# stopped_early RUN: the run's own account of its end agrees with its events.
stopped_early() {
    json_true "$1/summary.json" '.status == "stopped" and
        (.stopped | test("^after epoch [0-9.]+, no better since epoch [0-9.]+$"))'
    grep '"event":"eval"' "$1/events.jsonl" >evaluations
    jq_true -s --slurpfile summary "$1/summary.json" '
        $summary[0].best_model as $kept |
        (map(.accuracy) | max) as $best |
        (map(.accuracy == $best) | index(true)) as $at |
        length - 1 - $at == 4 and
        (map(select(.accuracy == $best)) | min_by(.loss).samples) == $kept.samples and
        $kept.accuracy == $best and all(.of == "validation")' evaluations
}

# keeps_best RUN: the model that others take from the run is the one whose test
# accuracy the run and its events report.
keeps_best() {
    expect 0 eval "$1" --json
    jq_true --argjson event "$(grep '"event":"best"' "$1/events.jsonl" | tail -n 1)" \
        --slurpfile summary "$1/summary.json" '
        (.test_accuracy - $event.accuracy | fabs) < 1e-9 and
        (.test_loss - $event.loss | fabs) < 1e-6 * (1 + .test_loss) and
        $summary[0].test_accuracy == $event.accuracy and
        $summary[0].best_model.samples == $event.samples' <<<"$output"
}

@test "a run ends when it learns nothing more, and keeps its best model" {
    local policy
    noisy_job j.json
    for policy in bsp asp elasticbsp; do
        expect 0 train j.json -r "$policy" --policy "$policy"
        stdout_has 'stopped: after epoch '
        stdout_has 'the best model is kept, that of epoch '
        stderr_has 'validation loss'
        stopped_early "$policy"
        keeps_best "$policy"
        replays_exactly "$policy"
    done
}

@test "a training that is faster than its evaluations ends the same" {
    noisy_job j.json '.min_delta = 1 | .early_stopping = 1'
    for epochs in 3 100000; do
        expect 0 train j.json -r "run$epochs" -q --epochs "$epochs"
        json_true "run$epochs/summary.json" '.status == "stopped" and
            .stopped == "after epoch 2, no better since epoch 1"'
    done
}

# bats test_tags=extra
@test "a seed has one best model, however the parameters travel" {
    noisy_job j.json
    expect 0 train j.json -r one -q
    expect 0 train j.json -r two -q --servers 2
    expect 0 train j.json -r three -q --transport tcp
    for run in two three; do
        diff <(json one/summary.json '.best_model, .test_loss') \
            <(json $run/summary.json '.best_model, .test_loss')
    done
}

@test "of models with the same accuracy the one with the lower loss is kept" {
    # everything is right soon, and the loss goes on falling
    noisy_job j.json '.data.spread = 0.1 | .epochs = 12 | del(.early_stopping)'
    expect 0 train j.json -r run -q
    grep '"event":"eval"' run/events.jsonl >evaluations
    jq_true -s --slurpfile summary run/summary.json 'map(select(.accuracy == 1)) |
        length > 1 and .[0].loss > .[-1].loss and
        min_by(.loss).samples == $summary[0].best_model.samples' evaluations
    keeps_best run
}

@test "the loss decides where it is asked to, or where there are no classes" {
    noisy_job j.json '.best_by = "loss"'
    expect 0 train j.json -r run -q
    grep '"event":"eval"' run/events.jsonl >evaluations
    [ "$(jq -s 'min_by(.loss).samples' evaluations)" = \
        "$(json run/summary.json .best_model.samples)" ]
    awk 'BEGIN { srand(1); print "a,b,y"; for (i = 0; i < 300; i++) {
        a = rand(); b = rand(); print a "," b "," a + b / 3 + rand() } }' >t.csv
    jq '.early_stopping = 3 | .data.validation = 0.2 | .epochs = 100000' \
        "$EBSP_SRCDIR/models/table.json" >t.json
    expect 0 train t.json --data "$PWD/t.csv" -r numbers
    stdout_has 'validation error '
    json_true numbers/summary.json '.status == "stopped"'
    expect 3 train t.json --data "$PWD/t.csv" --set best_by=accuracy
    stderr_has 'best_by: the data have no classes'
}

three_evaluations() { [ "$(grep -c '"event":"eval"' run/events.jsonl)" -ge 3 ]; }

@test "a resumed run goes on with its patience and its best model" {
    local best waited
    # the first evaluation stays the best one: no other is better by 1
    noisy_job j.json '.min_delta = 1 | .early_stopping = 1000000'
    bg log ebsp train j.json -r run
    pid=$!
    wait_for run/events.jsonl '"event":"start"'
    within 20 three_evaluations
    expect 0 ctl run stop
    finish "$pid"
    best=$(json run/summary.json .best_model.accuracy)
    waited=$(json run/checkpoint-*/state.json .patience.evaluations)
    [ "$waited" -ge 2 ]
    expect 0 train --resume run -q --set early_stopping=$((waited + 3))
    json_true run/summary.json '.resumed and .best_model.accuracy >= '"$best"' and
        (.stopped | startswith("after epoch "))'
    [ "$(sed -n '/"resumed":1/,$p' run/events.jsonl | grep -c '"event":"eval"')" -eq 3 ]
    keeps_best run
    replays_exactly run
    # it may be tried again
    expect 0 train --resume run -q
    [ "$(grep -c '"event":"run"' run/events.jsonl)" -eq 3 ]
    # the last model counts again
    rm run/best.safetensors
    expect 0 eval run
    stdout_has checkpoint-
}

@test "a killed run keeps the better of what it had and what comes" {
    local best
    noisy_job j.json '.early_stopping = 1000000 | .checkpoint_every = 1'
    bg log ebsp train j.json -r run
    pid=$!
    wait_for run/events.jsonl '"event":"checkpoint"'
    within 20 test -e run/best.safetensors
    kill -KILL "$pid"
    finish "$pid"
    within 20 no_leftovers
    expect 0 inspect run # as a whole
    best=$(score run/best.safetensors)
    expect 0 train --resume run -q --set early_stopping=2
    jq_true -n "$(score run/best.safetensors) >= $best"
    keeps_best run
}

# score FILE: the accuracy that a kept model had.
score() { grep -aoE '\\"accuracy\\": [0-9.e-]+' "$1" | head -n 1 | cut -d ' ' -f 2; }

@test "without early stopping the best model is kept, too, without both the last" {
    noisy_job j.json 'del(.early_stopping) | .epochs = 6'
    expect 0 train j.json -r run -q
    json_true run/summary.json '.status == "done" and .best_model.of == "validation"'
    keeps_best run
    noisy_job j.json 'del(.early_stopping, .data.validation) | .epochs = 2'
    expect 0 train j.json -r last -q
    [ ! -e last/best.safetensors ]
    json_true last/summary.json 'has("best_model") | not'
    run ! grep -q '"event":"best"\|"of":"validation"' last/events.jsonl
}

@test "what cannot be is refused" {
    noisy_job j.json '.eval_every = 0'
    expect 3 train j.json -r run
    stderr_has 'early_stopping: counts evaluations, and eval_every is 0'
    noisy_job j.json '.data.validation = 0.001'
    expect 3 train j.json -r run
    stderr_has 'validation: 0.001 of 480 training samples is none'
    noisy_job j.json '.checkpoint_every = 1 | .epochs = 2 | del(.early_stopping)'
    expect 0 train j.json -r run -q
    expect 3 train --resume run --epochs 4 --set data.validation=0.5
    stderr_has 'the data are not those of the checkpoint'
}

@test "what is shown of a run names the samples that were measured" {
    noisy_job j.json 'del(.early_stopping) | .epochs = 3'
    expect 0 train j.json -r run --tensorboard
    stderr_has 'validation loss'
    grep -qa 'validation/accuracy' run/tensorboard/events.out.tfevents.*
    expect 0 top run --once
    stdout_has 'validation accuracy'
    expect 0 report run -o report.html
    grep -q 'Validation accuracy against samples' report.html
    run ! grep -q 'Test accuracy' report.html
}

@test "a benchmark trains on all samples, to the end" {
    noisy_job j.json '.epochs = 3 | .early_stopping = 1'
    expect 0 bench j.json -p bsp,asp --seeds 1 --workers 2 -q -o live
    expect 0 bench j.json -p bsp,asp --seeds 1 --workers 2 -q -o virtual --virtual
    for run in live virtual; do
        json_true $run/bench.json '[.cells[].samples] == [1440, 1440]'
    done
}

@test "a run that ends far worse than it was warns, unless it keeps its best model" {
    line_job j.json
    set -- j.json -n 1 --set batch=320
    expect 0 train "$@" -r good
    [[ $stderr != *'far worse'* ]]
    # Each step overshoots, so that the error grows by 40 %.
    set -- "$@" --set optimizer.lr=1.2
    expect 0 train "$@" -r bad
    stderr_has 'warning: the model ends far worse than it was: its test error is '
    json_true bad/summary.json '.setback | test("and was [0-9.]+ at epoch 1$")'
    expect 0 report --text bad
    stdout_has "warning: $(jq -r .setback bad/summary.json)"
    expect 0 train "$@" -r resumed --epochs 1
    expect 0 train --resume resumed --epochs 2
    stderr_has ' at epoch 1; with --set data.validation'
    expect 0 train "$@" -r kept --set data.validation=0.1 --set batch=288
    [[ $stderr != *'far worse'* ]]
}
