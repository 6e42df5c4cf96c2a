#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# ebsp run: programs that fail, differ, or are killed.
# shellcheck disable=SC2016,SC2154 # backquotes; variables of program.bash
load ebsp
load program

setup() { program_setup; }

@test "a failure before the first push ends the run at once, with its traceback" {
    expect 1 run -r run -n 2 ./client fail@1=1 hold@0=1
    stderr_has 'worker 1 ('
    [[ $stderr == *$'  |   in rank 1\n  | Error: as asked' ]]
    json_true run/summary.json '[.per_worker[].restarts] == [0, 0]'
}

@test "a failure in the loop is handled as the faults say" {
    expect 0 run -r run -n 2 --on-worker-loss drop ./client fail@1=3 ahead=2
    stderr_has $'going on with 1 worker\n  | Traceback:'
    once run
    expect 8 run -r all -n 1 --max-restarts 1 ./client fail=3
    [[ $stderr == *'see all/log'*'  | Error: as asked' && $stderr != *--resume* ]]
}

@test "a traceback is shown once, however many programs end with it" {
    local same='./client "$@" 2>$$ && exit; sed s/rank.*/all/ $$ >&2; exit 1'
    expect 8 run -n 2 --max-restarts 2 sh -c "$same" - fail=3
    [ "$(grep -c 'in all' <<<"$stderr")" -eq 1 ]
    [[ $stderr == *'  | Error: as asked' ]]
}

@test "a run whose program was killed says how to resume it" {
    start_held -n 1 --on-worker-loss abort ./client hold=3
    kill -KILL "$(program_of 0)"
    ends_with 8
    grep -F 'to go on: ebsp run --resume run' log
}

@test "a warning of the package is shown once, from whichever rank" {
    expect 0 run -n 3 sh -c 'echo "ebsp:0: UserWarning: all" >&2
        echo "ebsp:0: UserWarning: rank $EBSP_RANK" >&2; ./client'
    [ "$(grep -c UserWarning <<<"$stderr")" -eq 4 ]
}

@test "a kill before the model is saved fails the run, and a resume saves it" {
    start_held -n 2 ./client hold_at_end@0=1
    wait_for run/events.jsonl '"event":"checkpoint"'
    kill -KILL "$(program_of 0)"
    ends_with 1
    touch go
    expect 0 run --resume run
    stdout_has result
}

@test "a failure after the training fails the run" {
    expect 1 run -r run -n 2 ./client fail_at_end@0=1
    [[ $stderr == *'  | Error: cannot save' ]]
    json_true run/summary.json '.status == "failed" and .checkpoint != null'
}

@test "a program that never joins, or joins twice, is told so" {
    expect 3 run -n 2 true
    stderr_has '`true` ended and never joined: does it call `ebsp.join`?'
    expect 3 run -n 1 --join-limit 0.2 tail -f /dev/null
    stderr_has "has not joined within 0.2 s"
    expect 1 run -n 1 ./client twice=1
    stderr_has "has joined already"
}

has_logged_waits() { [ "$(grep -c 'has not joined yet' run/log)" -ge "$1" ]; }

@test "one line names all workers that have not joined yet, and is shown once" {
    EBSP_TEST_SECOND=20 bg log ebsp run -r run -n 3 tail -f /dev/null
    wait_for run/log 'for workers 0 (.*), 1 (.*), 2 (.*): `tail .*` has not joined yet'
    within 40 has_logged_waits 3
    [ "$(grep -c 'has not joined yet' log)" -eq 1 ]
    grep '^ebsp: note: .* has not joined yet' log
}

@test "only a descendant of the agent can join" {
    start_held -n 1 sh -c 'echo "$EBSP_WORKER" >name; ./client hold=1'
    run -1 env EBSP_RANK=0 EBSP_WORKER="$(cat name)" ./client
    [[ $output == *'only a process that "ebsp run" has started'* ]]
    touch go
    ends_with 0
}

@test "programs that differ are named with the difference" {
    expect 3 run -n 2 ./client pad@1=5
    stderr_has '"pad" (5)'
    expect 3 run -n 2 ./client batch@1=5
    stderr_has "mini-batches in an epoch"
    expect 3 run -n 2 ./client constants@1=5
    stderr_has "frozen tensors"
    expect 3 run -n 2 ./client order@1=5
    stderr_has "other mini-batches in epoch 0"
    expect 0 run -n 2 ./client data@1=5
    stderr_has "do its files or their order differ?"
    expect 1 run -n 1 ./client pad=0
    stderr_has 'tensor "pad" is empty'
}

@test "NaN: of one worker rejected, of all diverged, of one sample left out" {
    expect 0 run -r one -n 3 ./client nan@1=2 ahead=1
    stderr_has "too many bad pushes"
    json_true one/summary.json '.samples == 300'
    once one
    expect 9 run -r all -n 2 ./client nan=3
    expect 0 run -r sample -n 2 ./client poison=18 epochs=6 ahead=2
    stderr_has "mini-batch 4 of epoch 5 is left out"
    json_true sample/summary.json '.samples == 6 * 96 and .first_loss == null'
    once sample
    expect 0 replay sample
}

@test "kill -9 of a program, an agent or a guard loses nothing, leaves nothing" {
    local orphans pid
    start_held -n 4 ./client hold@3=5 ahead=2 orphan=1
    orphans=("$(program_of 0 orphan)" "$(program_of 1 orphan)" "$(program_of 2 orphan)")
    kill -KILL "$(program_of 0)" "$(agent_of 1)" $(($(ps -o ppid= "$(program_of 2)")))
    for pid in 0 1 2; do
        wait_for run/log "ready rank=$pid life=1"
        is_dead "${orphans[pid]}"
    done
    touch go
    ends_with 0
    grep -q 'orphan=1` was killed by signal 9' log
    json_true run/summary.json '.workers_lost == 3 and .test_loss != null'
    once run
    is_dead "$(program_of 3 orphan)"
}

@test "no process outlives a killed coordinator, even one that ignores SIGTERM" {
    local pid all
    start_held -n 2 ./client hold=2 orphan=1 orphan@1=2
    all=("$(program_of 0)" "$(program_of 1)" "$(program_of 0 orphan)" "$(program_of 1 orphan)")
    kill -KILL "$run"
    for pid in "${all[@]}"; do
        within 20 is_dead "$pid"
    done
    run_ebsp ctl run status
    stderr_has "ebsp run --resume run"
}

@test "a lost connection is invisible to the program, computing or waiting" {
    start_held -n 3 ./client hold@0=4 hold@2=9 ahead=3
    wait_for run/events.jsonl '"push","rank":1,"iteration":4'
    cut_off 1
    cut_off 0
    wait_for run/log 'rank=2 waiting for go'
    touch go
    ends_with 0
    json_true run/summary.json '[.per_worker[].rejoins] == [1, 1, 0] and
        .workers_lost == 0'
    once run
}

@test "workers are added and removed, and a program may end early" {
    start_held -n 3 ./client hold@0=12 quit@2=3 ahead=2
    ebsp ctl run add-worker local
    ebsp ctl run remove-worker 1
    wait_for run/log "ready rank=3"
    touch go
    ends_with 0
    json_true run/summary.json '.per_worker[3].iterations > 0'
    once run
}

@test "the evaluating program stops the run early, and has no successor" {
    expect 0 run -r run -n 2 ./client quit@0=3
    stdout_has "stopped: the evaluating program has ended before its last epoch"
    json_true run/summary.json '.samples <= 32 and .test_loss == null'
}

# bats test_tags=extra
@test "--supervise goes on to the bits of an undisturbed run" {
    expect 0 run -r whole -n 2 ./client optimizer=3 ahead=2
    start_held -n 2 --supervise --set checkpoint_every=1 \
        ./client optimizer=3 ahead=2 hold@1=18
    wait_for run/events.jsonl '"event":"checkpoint"'
    kill -KILL "$(ebsp ctl run status --json | jq .pid)"
    touch go
    ends_with 0
    [ "$(result_of run)" = "$(result_of whole)" ]
    once run
}

@test "after a stop a program finishes its step and saves; a signal ends it" {
    start_held -n 2 ./client hold@0=5
    ebsp ctl run stop
    touch go
    ends_with 0
    json_true run/summary.json '.updates == 4 and .test_accuracy > 0'
    rm -r go run
    start_held -n 2 ./client hold_at_end=1
    kill "$run"
    ends_with 143
    is_dead "$(program_of 0)"
}

@test "a step has an hour, however fast those before it were" {
    start_held -n 1 ./client hold=50
    json_true <(ebsp ctl run status --json) '.workers[0].iteration_limit == 3600'
    touch go
    ends_with 0
}
