#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# The GPU that tests/standin makes of the processor, and the Python package on it.
# shellcheck disable=SC2154 # setup sets $python and $programs
load ebsp
load python
load ../tools/stand-in-ssh

restless=$EBSP_BUILDDIR/tests/tools/restless.so

# trained_on DEVICE...: names what each rank has used.
trained_on() { diff <(printf '%s\n' "$@") <(head -qn 1 model-*); }

have_equal_models() { cmp <(tail -n 1 model-0) <(tail -n 1 model-1); }

# bats test_tags=plain
@test "the stand-in has the memory, waits, copies and errors of CUDA" {
    need_standin
    CUDA_VISIBLE_DEVICES=1,-1,0 STANDIN_MEMORY=0,1048576 STANDIN_FLOPS=1e6 \
        STANDIN_BUS=1e9 STANDIN_PIN=none,writable \
        "$python" "$programs/standin_device.py"
    STANDIN_MEMORY=1048576,2097152 "$python" "$programs/standin_pair.py"
}

# bats test_tags=heavy,live
@test "balance: two devices, one and a processor equal the script alone" {
    need_standin
    CUDA_VISIBLE_DEVICES=0,1,2 passes 3 'standin_train.py --cpu 2' -p balance \
        --gpu-groups 0+2,1
    trained_on 'stand-in 0' 'stand-in 1' cpu
    stderr_has 'computes on GPU 2 (stand-in 2, '
    stderr_has 'worker 2 has got a GPU, but computes on the processors'
    run -1 grep 'share one card' run/log
    have_equal_models
}

# bats test_tags=heavy,live
@test "float16 with a GradScaler equals the script alone, through a resume with other groups" {
    need_standin
    expect 0 run -r run -p "$restless" --gpu-groups 0+1,1 -- \
        "$python" "$programs/standin_train.py" --half --stop
    have_passed 0
    expect 0 run --resume run --gpu-groups 1,1+0
    have_passed 2
    trained_on 'stand-in 1' 'stand-in 1'
    have_equal_models
    run -1 grep 'share one card' run/log
}

# The three are for a split call's outputs, for their gradient, and for the gradients that
# go into the all-reduce.  Skipped passes have the last of these, and one for the losses.
# bats test_tags=heavy,live
@test "an unchanged loop waits three times in a step, and twice if it accumulates" {
    need_standin
    script_shares 1:1
    expect 0 run -r run -n 2 -p "$restless" -- "$python" "$programs/standin_waits.py"
    stdout_has 'waits: 3 2'
}

# bats test_tags=heavy,live,extra
@test "the test of the cut passes LoRA on bfloat16, in the memory of the script" {
    need_standin
    passes 2 'comparisons.py memory' -p balance
    stdout_has 'result: as the script alone'
    json_true run/summary.json '.verdict.steps | .cut == 2 and .compared > 0'
}

# bats test_tags=heavy,live,extra
@test "the test of the cut fits into the memory of a compiled model" {
    need_standin
    passes 2 'comparisons.py compiled_memory' -p balance
    stdout_has 'result: no difference found'
    json_true run/summary.json '.verdict.steps | .cut == 2 and .compared > 0'
}

# bats test_tags=heavy,live
@test "bsp: devices that can and cannot pin memory equal one process, also in a group" {
    need_standin
    STANDIN_PIN=all,none passes 2 'standin_train.py --dealt' -p bsp --gpu-groups 0+1,1
    trained_on 'stand-in 0' 'stand-in 1'
    each_batch_once 3 5
}

# bats test_tags=heavy,live
@test "a killed worker is replaced on its two devices, from a worker that has one" {
    need_standin
    STANDIN_PIN=writable passes 2 'standin_train.py --kill' -p "$restless" \
        --gpu-groups 0,1+0 --on-worker-loss replace
    trained_on 'stand-in 0' 'stand-in 1'
    have_equal_models
    json_true run/summary.json '.workers_lost == 1 and .samples == 240'
    expect 0 chaos --check run
}

# Rank 1 adds up for its host, then rank 2, and then the replacement of rank 1.
# bats test_tags=heavy,live,extra
@test "a device follows the sums of its host from one worker to another" {
    need_standin
    make_ssh
    passes 3 'standin_train.py --kill' -p "$restless" --on-worker-loss replace \
        --hosts local:1,127.0.0.1:2 --ssh ./ssh
    have_equal_models
    cmp <(tail -n 1 model-0) <(tail -n 1 model-2)
    json_true run/summary.json '.workers_lost == 1 and .routes.hosts == 2'
}

# bats test_tags=heavy,live
@test "loaders serve a default device, strides stay, and a capture is refused" {
    need_standin
    passes 2 standin_habits.py -p "$restless"
}

# bats test_tags=heavy,live
@test "gradients of 16 bits pass a small ring, and cuda may be the default device" {
    need_standin
    STANDIN_PIN=all,none passes 2 'narrow.py cuda' -p balance --net 1:delay=1
}

# bats test_tags=slow,live
@test "sums during the backward pass equal the script alone, in little memory" {
    need_standin
    STANDIN_PIN=all,writable passes 3 'standin_buckets.py --cpu 2' \
        -p balance
    grep -q 'stand-in 1 cannot pin read-only shared memory' run/log
}

# bats test_tags=slow,live
@test "sums during the backward pass, with a connection beside shared memory" {
    need_standin
    passes 3 'standin_buckets.py --cpu 2' -p balance --net 1:delay=1
}

# bats test_tags=slow,live
@test "a sum is made again if a member is lost after a part of it was made" {
    need_standin
    expect 0 run -r run -n 3 -p balance --on-worker-loss drop \
        --net 1:delay=1 -- "$python" "$programs/standin_buckets.py" --cpu 2 --kill
    have_passed 2
    grep -q 'the early sums are made again' run/log
}

# bats test_tags=heavy,live,slow
@test "workers keep their own scaler, types and kernels, and agree" {
    need_standin
    passes 3 'standin_unlike.py float32 float16 bfloat16' -p "$restless"
}

# bats test_tags=heavy,live,slow
@test "a replacement keeps them, too, and needs no more memory than before" {
    need_standin
    passes 2 'standin_unlike.py bfloat16 float16 --kill' -p "$restless" \
        --on-worker-loss replace
}

# bats test_tags=heavy,live
@test "several devices: sums are made during the backward pass" {
    need_standin
    passes 2 standin_buckets.py -p balance --gpu-groups 0+1,1
}

# bats test_tags=heavy,live,extra
@test "several devices: device_map under accelerate and the Trainer" {
    need_standin
    CUDA_VISIBLE_DEVICES=0,1,2 passes 2 \
        'standin_spread.py trainer windows unspread accelerate' \
        -p balance:leave_out=0 --gpu-groups 0+1,2
    stderr_has 'differs from the script alone, because the Trainer uses no DataParallel'
}

# bats test_tags=heavy,live,extra
@test "a script that chooses its card, or lacks one, is told about groups" {
    need_standin
    expect 0 run -p balance -- env CUDA_VISIBLE_DEVICES=0 \
        "$python" "$programs/standin_train.py"
    stderr_has 'so worker 1 uses GPU 0 in place of 1'
    stderr_has 'share one card, GPU 0 (stand-in 0, '
    expect 1 run -n 1 -p balance --on-worker-loss abort -- "$python" -c '
import standin, torch, ebsp.torch
ebsp.torch.join(torch.nn.Linear(1, 1).cuda(), None)
torch.ones(1).to(1)'
    stderr_has 'if the script needs more, give --gpu-groups all'
}

# The check of the gain depends on speeds, and is left out.
# bats test_tags=heavy,live,slow
@test "the self-test passes on the stand-in, and names no path" {
    real_times
    need_standin
    PYTHONPATH=$PYTHONPATH:$programs/standin_site TMPDIR=$PWD \
        PATH=$EBSP_BUILDDIR:$PATH \
        "$python" -m ebsp.selftest --quick cut whole bfloat16 scaler processor \
        spread unchanged resume kill memory job exchange loop | tee report
    grep -qx '13 ok' report
    grep -q '^GPU 1: stand-in 1' report
    [ "$(grep -c / report)" -eq 0 ]
}
