#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live,plain
# A few scripts of tests/generator.  The leg "generated" runs all pairs of idioms.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

# generate IDIOM...: runs the script that has these idioms and is otherwise plain.
generate() {
    need_newest_python
    run "$python" "$EBSP_SRCDIR/tests/generator/generate.py" "${seed:-1}" --plain --set "$*" \
        --build "$EBSP_BUILDDIR" --keep . --keep-all
    echo "$output"
    cat seed-*/live/output
    [ "$status" -eq 0 ]
    [[ $output == *" 1  used more than one worker"* ]]
}

# bats test_tags=extra
@test "a generated loop that is stopped and resumed saves the files of its script" {
    generate sampler=shuffled collator=time_major model=gru_without_mask \
        optimizer=adamw_groups schedule=cosine epochs=reshuffle saving=renamed \
        shares=changing fault=resumed
    [[ $output == *"seed 1: right, but"*" 1  went through a fault"* ]]
}

# bats test_tags=extra
@test "a generated trainer without a seed or a line trains the samples of its script" {
    generate loop=lightning line=no_line chance=no_seed data=random_split \
        sampler=shuffled collator=longest saving=best_of_trainer
    [[ $output == *"seed 1: right, and"*"{3: 60}"* ]]
}

# bats test_tags=extra
@test "the judge sees the wrong model of a loss that cannot be cut" {
    generate loss=rmse
    [[ $output == *"seed 1: different, and"* ]]
}

# bats test_tags=extra
@test "a run that cannot go back outlives a lead that had all passes of a step" {
    local seed=25 # whose fault comes in the second epoch
    generate line=no_line step=accumulated precision=float16 epochs=unfreeze fault=lead_lost \
        sampler=drop_last shares=one_sample
    [[ $output == *"because samples were left out"* ]]
}

# bats test_tags=extra
@test "a sum in a tensor outlives a lead that is lost before any pass was skipped" {
    local seed=31 # whose fault comes in the second step
    generate line=no_line step=accumulated reading=tensor metric=running_loss fault=lead_lost
    [[ $output == *"seed 31: right, and"* ]]
}

# bats test_tags=extra
@test "the generator holds a run for a newcomer" {
    generate chance=dropout fault=newcomer
    [[ $output == *"seed 1: the same samples, and"* ]]
    json_true seed-1/live/run/summary.json '.per_worker[2].iterations > 0'
}

# bats test_tags=extra
@test "after a tuner the processes of a loader have the order of the script" {
    generate loop=lightning line=no_line sampler=distributed loading=persistent \
        trainings=lr_find fault=resumed
    [[ $output == *"seed 1: right, and"* ]]
}

# bats test_tags=extra
@test "new processes of a persistent loader may have other data" {
    local seed=0 # whose fault comes in the second epoch
    generate loading=persistent epochs=reshuffle fault=resumed
    [[ $output == *"changes data that its loader has copied"* ]]
}

@test "a resumed Lightning script goes on with its metrics.csv" {
    local seed=153 # whose fault comes after the first epoch has been logged
    local log=lightning_logs/version_0/metrics.csv
    generate loop=lightning line=no_line fault=resumed
    [[ $output == *"seed 153: right, and"* ]]
    [ "$(cut -d, -f1,2 "seed-153/live/$log")" = "$(cut -d, -f1,2 "seed-153/alone/$log")" ]
}

# bats test_tags=extra
@test "a trainer that accumulates keeps the power iterations of spectral normalization" {
    generate loop=lightning line=no_line step=accumulated model=spectral_norm
    [[ $output == *"seed 1: right, and"* ]]
}

# bats test_tags=extra
@test "a step that is repeated for a lost lead takes back its first running statistics" {
    local seed=258 # whose fault comes while only the lead computes
    generate line=no_line step=accumulated model=batch_norm fault=lead_lost
    [[ $output == *"seed 258: right, and"* ]]
    grep 'apart from the running statistics' seed-*/live/output
}

# bats test_tags=extra
@test "the dummy batch of a lead stays out of the running statistics" {
    local seed=282 # with the newcomer there are more workers than mini-batches
    generate loop=lightning line=no_line step=accumulated model=batch_norm shares=slow_lead \
        fault=newcomer
    [[ $output == *"seed 282: right, and"* ]]
}
