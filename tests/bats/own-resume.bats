#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# What a run prints for an unchanged program works: the command to go on, and the advice.
# shellcheck disable=SC2154,SC2034 # variables of the loaded files
load ebsp
load python
load jobs
load loops

loops=own_resume.py
verdict="no difference found"

# stop_and_go_on: ends the held run, and types the command that it has printed.
stop_and_go_on() {
    local words
    kill -TERM "$run"
    finish "$run"
    cat log
    release
    read -ra words < <(sed -n 's/^to go on: ebsp //p' log)
    expect 0 "${words[@]}"
}

# goes_on CASE
goes_on() {
    begin 2 "$1"
    stop_and_go_on
    equals_alone
    stdout_has "result: $verdict"
}

has_epochs() { seq 0 "$(($1 - 1))" | diff - out-kept/epochs; }

@test "a program that resumes by itself goes on with the printed command" {
    goes_on resuming
    has_epochs 3
}

# bats test_tags=extra
@test "so does one that refuses its folder" {
    goes_on refusing
    has_epochs 3
}

# bats test_tags=extra
@test "so does one whose run has replaced or removed the checkpoint that it began with" {
    local case
    for case in resuming rotating; do
        mkdir "$case" && cd "$case"
        need_newest_python
        EPOCHS=1 "$python" "$programs/$loops" out "$case"
        EPOCHS=4 goes_on "$case"
        has_epochs 4
        cd ..
    done
}

# bats test_tags=extra
@test "so do these programs where whole steps are dealt" {
    export EPOCHS=6
    alone refusing
    hold 8
    bg log ebsp run -r run -n 2 -p bsp "${command[@]}"
    run=$!
    held 0 1
    [ -e out-kept/0/state.pt ]
    stop_and_go_on
    has_epochs 6
}

# bats test_tags=extra
@test "a resume with other arguments sees the files of the run" {
    begin 2 refusing
    kill -TERM "$run"
    finish "$run"
    release
    expect 1 run --resume run "${command[@]}" backbone
    stderr_has "refuses the files of this run: let it accept them, or start a new run"
}

# bats test_tags=extra
@test "a GAN that freezes its critic is resumed" {
    goes_on adversarial
}

# bats test_tags=extra
@test "a GAN that accumulates is resumed" {
    goes_on adversarial_accumulating
}

# bats test_tags=extra
@test "a GAN that freezes its critic gets a new worker" {
    verdict="as the script alone" replaces adversarial
}

# bats test_tags=extra
@test "a GAN that accumulates gets a new worker" {
    replaces adversarial_accumulating
}

# bats test_tags=extra
@test "a frozen layer beside trained ones in an optimizer does not travel" {
    alone backbone
    expect 0 run -r run -n 2 "${command[@]}"
    equals_alone
    json_true run/job.json '.tensors | length == 2'
}

# bats test_tags=extra
@test "a run that has left out an optimizer's frozen parameters is resumed without them" {
    goes_on idle_optimizer
    json_true run/job.json '.tensors | length == 2'
}

# bats test_tags=extra
@test "two workers leave one file that the clock has named" {
    alone stamped
    mkdir out-kept
    expect 0 run -r run -n 2 "${command[@]}"
    [ "$(cat out-kept/*)" = 'rate = 0.1' ]
}

# bats test_tags=extra
@test "with --no-protect-files each worker writes its files where whole steps are dealt" {
    alone by_each
    expect 0 run -r protected -n 2 -p bsp "${command[@]}"
    [ "$(find out-kept -type f | wc -l)" -eq 1 ]
    rm -r out-kept
    expect 0 run -r run -n 2 -p bsp --no-protect-files "${command[@]}"
    [ "$(find out-kept -type f | wc -l)" -eq 2 ]
}

# names_without_advice: the last lines of worker 0 take long.
names_without_advice() {
    local line place
    line=$(grep -n '^def await_test' "$programs/$loops" | cut -d: -f1)
    place="has made no step .* at $loops:($((line + 1))|$((line + 2)))$"
    alone exporting
    EBSP_TEST_SECOND=150 bg log ebsp run -r run -n 2 -p "$restless" "${command[@]}"
    run=$!
    while_running grep -Eq "worker 0 .* $place" log
    touch go
    ends_as_alone
    [[ $(grep -E -A1 "$place" log) != *remove-worker* ]]
}

# bats test_tags=extra
@test "a long export in all workers draws no advice to remove one" {
    verdict="" names_without_advice
}

# bats test_tags=extra
@test "nor does a long last test for which another worker waits" {
    LEAD_TESTS=1 verdict="" names_without_advice
}
