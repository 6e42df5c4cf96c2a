#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# "shared" of a job, with blend:correct and backup:shared.  tests/unit/test_shared.c
# checks what the coordinator computes.
# shellcheck disable=SC2016 # jq has variables of its own
load ebsp
load jobs
use_quick_kernels

job() { blobs_job j.json ".workers = 4 | .epochs = 2 | .shared.samples = 50 | ${1:-.}"; }
linear='.layers = [{type: "dense", units: 3, bias: false}, {type: "mse"}] | .optimizer = {lr: 0.01}'

# simulated KEY ARG...: that figure of a training in virtual time.
simulated() { ebsp simulate --train j.json -q --json "${@:2}" | jq ".. | .$1? // empty" | head -n 1; }

# in_order STEPS: each use of the shared samples begins where the last one ended.
in_order() {
    jq_true -s --argjson steps "$1" 'map(.shared // empty) |
        length > 4 and . == [range(length) * $steps]' run/events.jsonl
}

@test "without correct and shared, both policies ignore the shared samples" {
    local policy plain
    set -- params_hash -n 4 --speeds '0:1;1:2;2:3;3:5' -p
    for policy in blend:steps=2,correct backup:shared; do
        job 'del(.shared)'
        plain=$(simulated "$@" "${policy%[,:]*}")
        job
        [ "$(simulated "$@" "$policy=0")" = "$plain" ]
        [ "$(simulated "$@" "$policy=1")" != "$plain" ]
    done
}

@test "a run warns if its policy has not used the shared samples" {
    job '.workers = 1 | .epochs = 1'
    expect 0 train j.json -r unused -p backup
    stderr_has '"shared" has had no effect'
    expect 0 train j.json -r used -p backup:shared=0.5
    # shellcheck disable=SC2154 # set by expect
    [[ $stderr != *"no effect"* ]]
}

@test "backup: shared samples bring the classes of workers that are always late" {
    job '.data.classes = 8 | .layers[2].units = 8 | .optimizer = {lr: 0.1} | .epochs = 8 |
        .assignment = {type: "dirichlet", alpha: 0.01, repeat: true}'
    set -- -n 4 --speeds 'all:9;0:1' -p
    jq_true -n "$(simulated test_accuracy "$@" backup:k=1,steps=2,shared=0.5) >
        $(simulated test_accuracy "$@" backup:k=1,steps=2) + 0.1"
}

@test "in virtual time a step of the coordinator takes as long as an update" {
    seconds() { ebsp simulate -q --json -n 2 --speeds 10 --iterations 20 --apply 1 -p "$1" |
        jq '.. | .seconds? // empty'; }
    # Ten rounds of two steps each.
    jq_true -n "$(seconds backup:backups=0,steps=2,shared=0.5) -
        $(seconds backup:backups=0,steps=2) | . > 0.0199 and . < 0.0201"
}

@test "backup: a live run weighs by who is in time, and resumes at the next mini-batch" {
    job "$linear | .shared = {coded: 50, noise: 0.1}"
    expect 0 train j.json -q -r run -p backup:backups=0,shared=0.2
    [ "\"$(hash_of run)\"" = "$(simulated params_hash -n 4 --speeds 1 -p backup:backups=0,shared=0.2)" ]
    jq_true -s 'map(select(.event == "add") | .weight + 0) | unique == [0.2]' run/events.jsonl
    expect 0 train --resume run -q --epochs 3 -p backup:k=2,shared=0.5
    in_order 1
    replays
    expect 0 chaos --check run
    expect 0 report run
    expect 1 replay run -p backup:backups=0,shared=0.3
}

@test "blend: a live run corrects old models, also while workers are killed" {
    job '.epochs = 8'
    printf '%s\n' 'worker:0 computing 3 kill' 'worker:1 computing 6 kill' >schedule
    disturb j.json -p blend:steps=2,correct=20
    stdout_has "exactly once"
    json_true run/summary.json '.status == "done"'
    jq_true -s 'any(.event == "mix" and .steps == 20)' run/events.jsonl
    replays
}

# bats test_tags=slow
@test "backup: workers are killed, and the run is stopped, while the coordinator computes" {
    job '.epochs = 400 | .layers[0].units = 3000 | .optimizer = {lr: 0.001}'
    bg log ebsp train j.json -r run -p backup:steps=200,shared=0.5
    local run=$!
    wait_for run/events.jsonl '"shared":200'
    kill -KILL "$(jq -s 'map(select(.event == "ready"))[0].pid' run/events.jsonl)"
    wait_for run/events.jsonl '"shared":600'
    kill "$run"
    finish "$run"
    expect 0 train --resume run -q
    in_order 200
    expect 0 chaos --check run
    replays
}

@test "what does not go with shared samples is refused before the start" {
    job 'del(.shared)'
    set -- train j.json -q -r run
    expect 7 "$@" -p blend:correct=1
    stderr_has "correct needs a job with shared samples"
    expect 7 simulate --train j.json -n 2 --speeds 1 -p backup:shared=0.5
    stderr_has "shared needs a job with shared samples"
    job
    expect 3 "$@" --servers 1
    stderr_has 'parameter servers do not work with "shared"'
    expect 3 "$@" -p gossip
    stderr_has "shared needs a server that trains"
    expect 3 "$@" --set shared.samples=481
    stderr_has "481 samples, but there are only 480 for training"
    expect 3 "$@" --set 'shared={"coded": 9}'
    stderr_has "coded samples are only for one dense layer"
    expect 3 "$@" --set robust.type=kl
    stderr_has 'does not work with "robust"'
    expect 3 "$@" --set aggregate.type=median
    stderr_has 'with "shared" the coordinator trains, too'
    [ ! -e run ]
}
