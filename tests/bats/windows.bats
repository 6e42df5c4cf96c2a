#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# ebsp.windows gives whole mini-batches to the workers.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

restless=$EBSP_BUILDDIR/tests/tools/restless.so

# all_applied SAMPLES: the audit of run/ finds that each was applied.
all_applied() {
    expect 0 chaos --check run
    stdout_has "$1 were drawn, $1 applied and 0 dropped"
}

# ---- NumPy ----

# bats test_tags=extra
@test "NumPy: windows give the model of the script alone, with one call each" {
    passes 2 "windows_arrays.py 5" -p "$restless"
    stdout_has "result: not checked, because a run cannot see how a loop of NumPy adds"
    each_sample 4
    all_applied 200
    jq_true -s 'map(select(.event == "push")) | length == 2 * 4 * 4 and
        all(.whole == 1)' run/events.jsonl
}

# bats test_tags=extra
@test "NumPy: one worker, and more workers than mini-batches" {
    passes 1 "windows_arrays.py 5" -p balance
    expect 0 top run
    stdout_has $'\n1 worker, 0 lost; '
    passes 4 "windows_arrays.py 2" -p balance
    all_applied 200
}

# bats test_tags=extra
@test "NumPy: a rest in windows of 1 advises accumulation, not larger mini-batches" {
    passes 2 "windows_arrays.py 1" -p "$restless:rest=4"
    stderr_has "but might with gradient accumulation"
}

# bats test_tags=extra
@test "a worker that cannot hold a mini-batch gets none" {
    passes 2 "windows_arrays.py 5" -p "$restless" --max-batch 0:2
    jq_true -s 'map(select(.event == "push" and .rank == 0)) | length > 0 and
        all(.samples <= 2)' run/events.jsonl
    expect 1 run -r small -n 2 -p balance --max-batch all:2 -- \
        "$python" "$programs/windows_arrays.py" 5
    stderr_has "no worker has room for 3 samples"
}

@test "NumPy: later windows adopt the mini-batches of a lost worker" {
    touch die
    expect 0 run -r run -n 2 -p "$restless" --on-worker-loss drop -- \
        "$python" "$programs/windows_arrays.py" 5 roughly
    json_true run/summary.json '.workers_lost == 1'
    each_sample 4
    all_applied 200
}

# bats test_tags=extra
@test "windows go with local steps, an overlap, auto and dealing policies" {
    local policy
    for policy in "$restless:steps=3" "$restless:steps=3,overlap=2" \
        "$restless:steps=2,overlap=1,wild=1" auto; do
        passes 2 "windows_arrays.py 3 roughly" -p "$policy"
        cmp model-0 model-1
        all_applied 200
    done
    passes 1 "windows_arrays.py 3 roughly dealt" -p bsp
}

@test "windows without ebsp.combine are not said to equal the script alone" {
    passes 2 "windows_arrays.py 3 roughly dealt" -p balance
    stdout_has "result: not checked, because a window without ebsp.combine"
}

@test "ebsp.combine inside a window is refused" {
    expect 1 run -r run -n 2 -p balance -- \
        "$python" "$programs/windows_arrays.py" 5 inside
    stderr_has "call ebsp.combine once after it"
}

@test "ebsp check finds nothing to compare in windows" {
    expect 0 check -n 1 -p balance -- "$python" "$programs/windows_arrays.py" 5
    stdout_has "each mini-batch goes whole to one worker"
}

@test "--mini-batches needs lockstep, and a known way" {
    expect 3 run -r run -p asp --mini-batches whole -- true
    stderr_has "use it with -p balance"
    expect 3 run -r run -p balance --mini-batches half -- true
    stderr_has "whole"
    expect 3 run -r run -n 1 --mini-batches split -- printenv EBSP_MINI_BATCHES
    stdout_has split
    json_true run/job.json '.mini_batches == "split" and .lockstep'
}

# ---- PyTorch ----

# bats test_tags=extra
@test "PyTorch: a lost worker changes nothing, and its replacement is equal" {
    needs torch
    echo 1 >do-die-0
    echo 2 >do-await-1
    expect 0 run -r run -n 2 -p "$restless" -- \
        "$python" "$programs/windows.py"
    have_passed 2
    json_true run/summary.json '.workers_lost == 1'
    each_sample 3
    all_applied 150
}

# bats test_tags=slow
@test "PyTorch: what others compute for a lost worker counts without a later step" {
    needs torch
    echo 11 >do-die-1
    expect 0 run -r run -n 2 -p "$restless" --on-worker-loss drop -- \
        "$python" "$programs/windows.py"
    json_true run/summary.json '.workers_lost == 1 and .samples == 150'
    all_applied 150
}

# bats test_tags=slow
@test "PyTorch: each worker loads only its own mini-batches" {
    needs torch
    passes 2 "windows.py own" -p "$restless"
    each_sample 3
}

# bats test_tags=slow
@test "PyTorch: streams, and loaders with processes, also after a loss" {
    local kind
    needs torch
    for kind in stream processes; do
        rm -rf run passed-*
        echo 2 >do-die-1
        echo 3 >do-await-0
        expect 0 run -r run -n 3 -p "$restless" -- \
            "$python" "$programs/windows.py" "$kind"
        have_passed 3
        json_true run/summary.json '.workers_lost == 1'
        all_applied 150
    done
}

# bats test_tags=slow
@test "PyTorch: a run is resumed in the middle of an epoch" {
    needs torch
    echo 5 >do-pause-0
    bg log ebsp run -r run -n 2 -p "$restless" -- \
        "$python" "$programs/windows.py"
    within 200 test -e paused
    kill -TERM "${pids[0]}"
    wait_for log "saving a checkpoint"
    touch go
    finish "${pids[0]}"
    have_passed 0
    expect 0 run --resume run -n 1
    have_passed 1
    each_sample 3
}

# bats test_tags=slow
@test "PyTorch: local steps end with one model" {
    needs torch
    passes 2 "windows.py local" -p "$restless:steps=2,overlap=1"
    cmp model-0 model-1
    all_applied 150
}

# bats test_tags=slow
@test "PyTorch: a window that is left early, or made a list, is refused" {
    needs torch
    expect 1 run -r run -n 1 -p balance -- \
        "$python" "$programs/windows.py" list
    stderr_has "do not make a list of it"
    expect 1 run -r left -n 1 -p balance -- \
        "$python" "$programs/windows.py" break
    stderr_has "step after the loop over a window has come to its end"
}
