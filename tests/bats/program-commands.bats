#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# The other subcommands with a run of programs; programs on other hosts.
# shellcheck disable=SC2016,SC2154 # scripts; variables of sshd.bash
load ebsp
load jobs
load program
load ../tools/sshd

setup() { program_setup; }
teardown() { sshd_teardown; }

@test "top, trace, report, simulate and inspect read such a run" {
    expect 0 run -r run -n 2 ./client tell_epochs=0 loss=0
    expect 0 top run
    stdout_has "epoch 3.00, 300 samples"
    expect 0 trace run -o trace.json
    json_true trace.json '.traceEvents | length > 75'
    expect 0 report run --csv tables
    expect 0 simulate --trace run -p bsp,asp
    expect 0 inspect run
    stdout_has 1x1x2x1x2
    for what in run run/job.json; do
        expect 0 inspect $what --json
        json_true <(echo "$output") '.parameters == 6 and .tensors[3].name == "mask"'
    done
}

@test "commands that need the network say where it is, and start nothing" {
    local words
    echo 'echo >>starts; exec ./client' >train.sh
    expect 0 run -r run -n 1 sh train.sh
    while read -r -a words; do
        expect 3 "${words[@]}"
        stderr_has "the network is in train.sh: evaluate it there, see ebsp.load"
    done <<'END'
eval run
predict run train.sh
export run --npz x.npz
bench run/job.json -p bsp
simulate run/job.json --speeds 10
train run/job.json
train --resume run
END
    expect 3 train train.sh
    stderr_has 'a script is for "ebsp run"'
    [ "$(wc -l <starts)" -eq 1 ]
}

@test "advise compares the policies that a program can use, by its run" {
    expect 0 run -r run -n 2 --pace 2 --slow 0:3 ./client
    expect 0 advise run/job.json --trace run
    stdout_has "recommended: --policy"
    stdout_has " balance  "
    [[ $output != *balance=1* && $output != *momentum* && $output != *"another one"* ]]
    expect 3 advise run/job.json
    stderr_has "only a run measures a program"
    sed '1s/{/{"ddp": true,/' run/job.json >ddp.json
    expect 0 advise ddp.json --trace run
    [[ $output == *" balance  "* && $output != *" asp  "* ]]
}

@test "a C program in lockstep learns what it learns alone, and can be replayed" {
    local shares=$EBSP_BUILDDIR/tests/tools/shares
    "$shares" >lines
    expect 0 run -r run -n 3 -p balance --pace 10 --slow 0:4 "$shares"
    grep '^line' <<<"$output" >>lines
    awk 'NR == 1 { a = $2; b = $3 }
        END { exit NR != 2 || (a - $2) ^ 2 + (b - $3) ^ 2 > 1e-10 }' lines
    expect 0 replay run
    stdout_has "all as recorded"
    stdout_has "2560 samples, 40 updates"
    expect 0 top run
    stdout_has "heard share"
    expect 0 chaos --check run
    stdout_has "in lockstep only the programs know their samples"
    expect 0 advise run/job.json --trace run
    [[ $output == *balance* && $output == *asp* && $output != *balance=1* ]]
}

# Two hosts have two workers each, and worker 2 sends for worker 3.  A step computes
# for 0.5 s, which hide all but 0.01 s of its exchange.
@test "advise follows the routes of a run in lockstep" {
    expect 0 run -r run -n 1 -p balance "$EBSP_BUILDDIR/tests/tools/shares" 2 249998
    jq -nc 'range(12) as $step | range(4) | {t: $step, event: "push", rank: .,
        iteration: ($step + 1), base: $step, samples: 16, total: 64, data: 0,
        compute: 0.5, push: 0.01, machine: 1, sum_bytes: 1000000, exact_bytes: 1000000}
        + if . < 2 then {} else {machine: 2, sum_rate: 4000000, transfer: 0.01,
            bytes: (if . == 2 then 2000000 else 9000 end)} end' >pairs.jsonl
    expect 0 advise run/job.json --trace pairs.jsonl --json
    jq_true '.recommended == "balance" and
        (.auto | .bits == 32 and .steps == 1 and .workers == 4) and
        (.candidates[] | select(.policy == "balance").samples_per_second - 64 / 0.51
            | fabs < 1)' <<<"$output"
}

@test "the page of such a run has its figures" {
    requires command -v gnuplot
    expect 0 run -r run -n 2 ./client
    expect 0 report run -o page.html
    [ "$(grep -c '<svg' page.html)" -ge 3 ]
}

@test "check looks for folder and program" {
    CUDA_VISIBLE_DEVICES=3,5 expect 0 check -n 3 --json -- ./client
    echo "$output" >check.json
    json_true check.json '.hosts[0].gpus ==
        {count: 2, by_rank: {"0": "3", "1": "5", "2": "3"}}'
    expect 0 check -n 1 -- ./client
    expect 3 check -n 1 -- ./absent --lr 1
    stdout_has '"./absent": no such program'
    printf '#!/bin/sh\necho "No module named %s"; exit 1\n' "'ebsp'" >python3
    chmod +x python3
    expect 3 check -n 1 -p bsp --json -- ./python3 train.py
    stdout_has "cannot join: No module named 'ebsp'; ebsp-python(7)"
    # A trainer that joins by itself needs no package.
    expect 0 check -n 1 -- ./python3 -c pass
    expect 0 check -n 1 -p balance -- ./python3 -c pass
}

@test "chaos disturbs agents and finds all in order" {
    printf '%s\n' 'worker:1 computing 5 kill' 'worker:0 computing 20 cut' \
        'worker:2 computing 30 stop 100ms' >schedule
    disturb -n 3 -- ./client epochs=12 ahead=2 orphan=1
    stdout_has "exactly once"
    stdout_has "none is left"
}

@test "chaos kills the slowest worker in lockstep, and balance takes it back" {
    echo 'worker:1 computing 5 kill' >schedule
    script_times 0+0.01 0+0.04
    disturb_endless -n 2 -p balance --pace 20 -- "$EBSP_BUILDDIR/tests/tools/shares" 1000000
    stdout_has "none is left"
}

# bats test_tags=heavy,extra
@test "over ssh: the same bits, variables and traceback; another script is named" {
    need_sshd
    start_sshd 127.0.0.1 127.0.0.2
    local hosts=(--ssh "$sshd_client" --hosts "127.0.0.1,127.0.0.2")
    echo 'echo "with $TOKEN"; exec ./client "$@"' >train.sh
    expect 0 run -r here -n 2 sh train.sh
    TOKEN=hush expect 0 run -r run "${hosts[@]}" --env TOKEN sh train.sh orphan=1
    stdout_has "with hush"
    [ "$(result_of run)" = "$(result_of here)" ]
    is_dead "$(program_of 1 orphan)"
    expect 1 run "${hosts[@]}" sh train.sh fail=1
    [[ $stderr == *'  | Error: as asked' ]]
    # the hosts share this folder: the script changes when ssh starts
    printf '#!/bin/sh\necho >>train.sh; exec %s "$@"\n' "$sshd_client" >editing
    chmod +x editing
    for command in run check; do
        expect 3 $command "${hosts[@]}" --ssh ./editing -- sh train.sh
        stderr_has "train.sh on this host is another one"
    done
}
