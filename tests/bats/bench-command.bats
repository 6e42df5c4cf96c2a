#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# ebsp bench with a command in place of a job, and its report.
# shellcheck disable=SC2016,SC2154 # scripts and jq; run sets stderr
load ebsp
load jobs
load program
load ../tools/stand-in-ssh

setup() {
    program_setup
    requires command -v jq
}

# bats test_tags=extra
@test "a command runs in every cell, with its seed and its directory" {
    mkdir code
    echo 'echo "$1|$3|$WORD|$PWD" >"$2/seen"; exec ../client tell=0 tell_epochs=0' >code/train.sh
    expect 0 bench -p bsp,ssp:staleness=2 -n 2 --seeds 2 -s 7 --chdir code \
        --env WORD=yes --set checkpoint_keep=5 -- sh train.sh '{seed}-{seed}{x}' '{run}' ''
    stderr_has '4/4 plain ssp:staleness=2 seed 8: training loss'
    stdout_has 'final training loss'
    [[ $output != *test* ]]
    [ "$(cat bench-train/runs/plain_job_bsp_7/seen)" = "7-7{x}||yes|$PWD/code" ]
    cd bench-train
    [ "$(cut -d '|' -f 1 runs/plain_job_ssp_staleness_2_8/seen)" = '8-8{x}' ]
    json_true runs/plain_job_ssp_staleness_2_8/job.json \
        '[.seed, .workers, .policy, .checkpoint_keep] == [8, 2, "ssp:staleness=2", 5]'
    json_true bench.json '.figure == "training_loss" and (.cells | length == 4 and
        all(.status == "done" and .samples == 300 and .final_loss == null and
            (.final_training_loss | numbers) == .training_curve[-1].loss)) and
        .groups[1].against.final_training_loss.pairs == 2'
    # The clock stops at the last update, and not when the programs have ended.
    jq_true -s --slurpfile bench bench.json '$bench[0].cells[0] as $cell |
        (map(select(.event == "commit"))[-1].t - map(select(.event == "start"))[0].t) as $t |
        ($cell.seconds - $t | fabs) < 1e-7 and ($cell.samples_per_second * $t | round) == 300' \
        runs/plain_job_bsp_7/events.jsonl
    [[ $(head -n 1 bench.csv) == *,final_training_loss ]]
    [ "$(grep -c ',done,.*[0-9]$' bench.csv)" -eq 4 ]
}

@test "the training loss is a mean over each twentieth of the samples" {
    # Push k of 60 has the loss 100 - k.
    set -- -n 1 --seeds 1 -o out -- ./client tell=0 samples=80 falling_loss=100
    expect 0 bench --target-loss 90.5 "$@"
    stdout_has 'target training loss 90.5'
    json_true out/bench.json '.cells[0] | .training_curve as $c |
        [$c[] | [.samples, .loss]] == [range(20) | [12 * . + 12, 98 - 3 * .]] and
        [.final_training_loss, .best_training_loss] == [41, 41] and
        (.target_seconds - ($c[2].seconds + $c[3].seconds) / 2 | fabs) < 1e-9 and
        $c[0].seconds > 0'
    expect 0 bench --target-loss 40.5 "$@"
    stdout_has '1 never reached it'

    # A short last mini-batch has 1 of the 5 samples of its part.
    expect 0 bench -n 1 --seeds 1 -o short -- ./client tell=0 samples=5 epochs=20 \
        falling_loss=100
    json_true short/bench.json '.cells[0].training_curve[0] | [.samples, .loss] == [5, 98.8]'
}

# bats test_tags=extra
@test "what a program tells of its tests goes before its training loss" {
    set -- ./client falling_loss=1000
    expect 0 bench -n 1 --seeds 1 -o both --target-loss 500 -- "$@"
    json_true both/bench.json '.figure == "loss" and
        (.cells[0] | (.target_seconds | numbers) == .curve[0].seconds)'
    expect 0 bench -n 1 --seeds 1 -o accuracy -- "$@" tell=2
    json_true accuracy/bench.json '.figure == "accuracy"'
    expect 0 bench -n 1 --seeds 1 -o accuracy --target-loss 950 -- "$@" tell=2
    json_true accuracy/bench.json '.figure == "training_loss" and .groups[0].reached == 1'

    expect 0 bench -n 1 --seeds 1 -o none --target-loss 1 -- "$@" tell=0 loss=0
    stdout_has 'its runs have told no training loss'
    [[ $output != *never* ]]
    expect 0 report none -o -
    stdout_has 'told no training loss'
}

@test "an interrupted bench continues, and refuses another command or script" {
    echo 'echo >>"$2/starts"; exec ./client tell=0 hold=$(($1 == 2))' >train.sh
    echo 'a: 1' >settings.yaml
    set -- bench -n 1 --seeds 2 -o out -- sh train.sh '{seed}' '{run}' --config=settings.yaml
    bg log ebsp "$@"
    local bench=$!
    wait_for out/runs/plain_job_bsp_2/log 'waiting for go'
    kill -TERM "$bench"
    finish "$bench"
    [ "$status" -eq 143 ]
    no_leftovers
    touch go
    expect 0 "$@"
    stderr_has '2 cells, 1 of them are there'
    [ "$(cat out/runs/*/starts | wc -l)" -eq 2 ]

    expect 2 "$@" --fast
    stderr_has 'word 6 of the command was absent, is "--fast"'
    echo 'a: 2' >settings.yaml
    expect 2 "$@"
    stderr_has 'the checksum of settings.yaml was'
    echo >>train.sh
    expect 2 "$@"
    stderr_has 'the checksum of train.sh was'
}

@test "a program that fails is told by the message of its run" {
    expect 1 bench -n 1 --seeds 1 -o out -- ./client fail=1
    stderr_has 'failed: exit status 1: ebsp run: worker 0'
    stderr_has 'Error: as asked'
    [[ $stderr != *'\x0a'* ]]
}

@test "a host without ebsp fails one cell, and the folder then takes a corrected command" {
    make_ssh
    mv home/bin/ebsp home/bin/other
    set -- bench -p bsp,asp --seeds 1 -o out --hosts 127.0.0.2 --ssh "$PWD/ssh"
    expect 1 "$@" -- ./client epoch=1
    stderr_has '1 of 2 cells failed (1 more not tried'
    json_true out/bench.json '[.cells[].status] == ["failed", "missing"]'
    expect 0 "$@" --remote-path other -- ./client epochs=1
    expect 2 "$@" --remote-path other -- ./client epochs=2
}

@test "a cell that fails by itself keeps no other from being tried" {
    expect 1 bench -n 1 --seeds 2 -o out -- ./client fail=1
    stderr_has '2 of 2 cells failed, '
}

@test "a program that stops early by itself is done" {
    expect 0 bench -n 1 --seeds 1 -o out -- ./client epochs=9 break=1
    json_true out/runs/*/summary.json '.status == "stopped"'
    json_true out/bench.json '.cells[0] | .status == "done" and .samples < 900'
}

@test "options that do not fit a command or a job are refused before any run" {
    local option
    for option in --virtual --jobs=2 --convention=samples --data=x --data-dir=x \
        --epochs=1 --push-data --remote-data-dir=x; do
        expect 2 bench "$option" -- ./client
        stderr_has "${option%=*} is for a job"
    done
    expect 2 bench --scenario "$EBSP_SRCDIR/scenarios/node-lost.json" -- ./client
    stderr_has 'scenario node-lost kills a worker'
    blobs_job j.json '.epochs = 1'
    expect 2 bench j.json -- ./client
    stderr_has 'expected a job or a command, got both'
    expect 2 bench j.json --send .
    stderr_has '--send is for a command'
    run -1 compgen -G 'bench-*'
    expect 0 bench --virtual --seeds 1 -- j.json
}

@test "with --send, what a program writes to {run} on a host comes home" {
    requires command -v git
    make_ssh
    mkdir project
    printf 'mkdir -p "$1" && pwd >"$1/model" && exec %q epochs=1\n' "$PWD/client" >project/train.sh
    expect 0 bench --seeds 1 -o project/out --hosts 127.0.0.2 --ssh "$PWD/ssh" \
        --send project -- sh train.sh '{run}/saved'
    grep -F "$PWD/home/" project/out/runs/*/files/127.0.0.2/out/runs/*/saved/model
}

# axes PAGE: the labels of the time axis in each timeline of a benchmark.
axes() {
    perl -0777 -ne 'for (grep /The last.*, seed /, split /<figure/) {
        print join(" ", (split /<\/svg>/)[0] =~ />([0-9.]+)</g), "\n" }' "$1"
}

@test "the report has the training loss, and a timeline for each policy" {
    requires command -v gnuplot
    expect 0 bench -p bsp,elasticbsp,asp -n 2 --seeds 1 --pace 2 -o out -- ./client tell=0
    expect 0 report out --csv data
    grep -q 'Training loss against time' out/report.html
    run -1 grep -i 'test loss' out/report.html
    grep -q 'supersteps\?.*>bsp, seed 1' out/report.html
    [ "$(axes out/report.html | uniq -c | awk 'NF > 4 { print $1 }')" = 3 ]
    [ "$(grep -c '^plain,job,asp,1,[^,]*,[^,]*,,,[0-9]' data/curves.csv)" -eq 20 ]
    expect 0 report out --text
    stdout_has 'train loss'

    expect 0 report out/runs/plain_job_bsp_1 -o run.html
    grep -q 'Training loss against time' run.html
    grep -q 'The last 4 supersteps' run.html
    run -1 grep 'Dashed: test' run.html

    rm -r out/runs/plain_job_bsp_1
    expect 0 report out
    grep -q 'There is no timeline of bsp' out/report.html
    [ "$(axes out/report.html | wc -l)" -eq 2 ]
}
