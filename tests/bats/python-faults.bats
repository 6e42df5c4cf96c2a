#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Python programs that are killed, raise exceptions, or are stopped.
load ebsp
load python

has_lines() { [ -e "$2" ] && [ "$(wc -l <"$2")" -ge "$1" ]; }
parent() { awk '$1 == "PPid:" { print $2 }' "/proc/$1/status"; }

# paused N: waits for the Nth process of rank 1; sets $script and $loader.
paused() {
    within 90 has_lines "$1" paused || { cat log && return 1; }
    read -r script loader < <(tail -n 1 paused)
}

# bats test_tags=extra
@test "kill -9 of script, loader and agent loses no sample, leaves no process" {
    needs torch
    local script loader pid
    bg log ebsp run -r run -n 2 -p asp --max-restarts 3 -- \
        "$python" "$programs/shuffled.py" pause
    paused 1
    kill -KILL "$script"
    paused 2
    kill -KILL "$loader"
    paused 3
    kill -KILL "$(parent "$(parent "$script")")" # the guard is between them
    paused 4
    touch go
    finish "${pids[0]}"
    [ "$status" -eq 0 ]
    have_passed 2
    each_batch_once 5 13
    each_sample 5
    for pid in $(<paused); do
        ended "$pid"
    done
}

@test "script and loader do not outlive a killed coordinator" {
    needs torch
    local script loader
    bg log ebsp run -r run -n 2 -p asp -- \
        "$python" "$programs/shuffled.py" pause
    paused 1
    kill -KILL "${pids[0]}"
    ended "$script"
    ended "$loader"
}

# fails_with TEXT ARG...: the run of this Python fails, and TEXT is at the end.
fails_with() {
    rm -rf run
    run_ebsp run -r run -n 1 -- "$python" "${@:2}"
    [ "$status" -ne 0 ]
    [[ ${stderr_lines[-1]} == *"$1"* ]]
}

# bats test_tags=extra
@test "an exception before join or in the loop ends the run's message" {
    fails_with 'ZeroDivisionError: division by zero' -c '1 / 0'
    fails_with 'ValueError: the loop is broken' "$programs/arrays.py" --fail
    EBSP_LIBRARY=absent fails_with 'libebsp.so.1 in EBSP_LIBRARY' \
        "$programs/arrays.py"
    EBSP_LIBRARY=libm.so.6 fails_with 'libm.so.6 is older than the Python package' \
        "$programs/arrays.py"
}

@test "a loop that changes the model and never steps fails after one epoch" {
    fails_with '"count" has changed, but an epoch has passed without a step' \
        "$programs/arrays.py" --batch 2 --accumulate 99
    [ "$(wc -l <trained)" -eq 50 ]
}

@test "a loop that breaks a rule of ebsp ends the run, and is not replaced" {
    expect 1 run -r run -n 2 -- "$python" "$programs/arrays.py" --step-twice
    stderr_has 'a step without a new mini-batch'
    run ! grep 'starting it again' run/log
}

@test "a script that skips finished epochs itself fails, and is told the line" {
    passes 1 'arrays.py --epochs 2'
    expect 1 run --resume run -- "$python" "$programs/arrays.py" --epochs 6 --first 2
    stderr_has '2 epochs are not trained'
    stderr_has 'range(ebsp.epoch(), epochs)'
}

# bats test_tags=extra
@test "a worker with data of its own that joins late is told of ebsp.steps" {
    passes 1 'arrays.py --own'
    expect 0 run --resume run
    stderr_has 'range(ebsp.steps(), steps)'
}

# bats test_tags=extra
@test "an exception in a loader's process ends the run's message" {
    needs torch
    fails_with 'ValueError: this sample is broken' "$programs/shuffled.py" broken
}

@test "after a stop the loops run dry and save; a resumed loop finds its place" {
    bg log ebsp run -r run -n 1 -- \
        "$python" "$programs/arrays.py" --epochs 5 --pause 0
    wait_for log '^paused'
    bg stopped ebsp ctl run stop
    wait_for run/log stop
    touch go
    finish "${pids[0]}"
    grep -x saves log
    run -1 grep 'evaluates epoch [23]' log

    expect 0 run --resume run
    [[ $output$stderr != *'evaluates epoch 0'* ]]
    jq_true -s 'map(select(.name == "counted")) | last.value == 250' run/events.jsonl
}
