#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Training loops of PyTorch and NumPy under "ebsp run".
load ebsp
load python

needs_gpu() {
    needs torch
    [ -e /dev/nvidiactl ] || [ -e /dev/kfd ] || skip "needs: a GPU"
    requires "$python" -c 'import torch; assert torch.cuda.is_available()'
}

# bats test_tags=extra
@test "SGD: three prefetching workers, one of them slow, equal one process" {
    needs torch
    passes 3 'equal.py SGD --loader prefetching --schedule before' -p bsp \
        --slow 1:3
    each_batch_once 3 14
}

# bats test_tags=slow
@test "Adam: two workers that copy as for a GPU equal one process" {
    needs torch
    passes 2 'equal.py Adam --loader prefetching --staged' -p bsp
}

# bats test_tags=core
@test "AdamW: two workers equal one process, and names stay plain" {
    needs torch
    passes 2 'equal.py AdamW --loader persistent --schedule after' -p bsp
    grep -q '"first.weight"' run/job.json
}

# bats test_tags=slow
@test "one worker with a schedule per step equals the program alone" {
    needs torch
    passes 1 'equal.py AdamW --schedule per-step' -p bsp
}

# bats test_tags=extra
@test "one worker with an optimizer of its own equals the program alone" {
    needs torch
    passes 1 'equal.py SGD --own --schedule per-step' -p bsp
}

# bats test_tags=core,slow
@test "habits that mean something else in a run get a warning" {
    needs torch
    passes 2 habits.py
}

# bats test_tags=core,slow
@test "odd tensors, endless samplers and wrapped loaders are taken or named" {
    needs torch
    "$python" "$programs/odd.py"
}

# bats test_tags=core,extra
@test "weights and the evaluating worker's rate count; a resume finds its place" {
    needs torch
    passes 2 'resumed.py 2' -p bsp
    rm passed-*
    expect 0 run --resume run -- "$python" "$programs/resumed.py" 3
    have_passed 2
    "$python" -c 'from ebsp._checkpoint import read
assert list(read("run", {"weight": [1, 1]})) == ["weight"]'
}

@test "ebsp.mean is exact under bsp, and under asp after the last epoch" {
    passes 3 'means.py rounds' -p bsp --slow 0:3
    passes 3 means.py -p asp --slow 0:3
}

# bats test_tags=slow
@test "a joined schedule is pickled as a plain one" {
    needs torch
    passes 1 'intact.py schedule'
}

# bats test_tags=slow
@test "a constant buffer of float64 keeps its digits" {
    needs torch
    passes 3 'intact.py buffer' -p bsp
}

@test "loop rules, accumulation, low precision, load and refusals of PyTorch" {
    needs torch
    passes 1 arrays.py
    mv run counted
    passes 1 'rules.py counted'
    each_batch_once 7 7
}

# bats test_tags=core,extra
@test "iterable data end apart, BatchNorm is averaged, dropout differs" {
    needs torch
    passes 2 stream.py -p bsp
    [ "$(sort -u masks | wc -l)" -eq 2 ]
}

# bats test_tags=slow
@test "local steps of PyTorch use each sample once per epoch" {
    needs torch
    passes 2 'shuffled.py subset' -p elasticbsp:between=local --pace 10 \
        --slow 0:3
    each_batch_once 5 13
    each_sample 5
    jq -es 'any(.event == "push" and (.batches | length > 1))' run/events.jsonl
}

@test "uneven workers use each sample once per epoch" {
    local policy
    for policy in asp ssp elasticbsp elasticbsp:between=local; do
        passes 2 arrays.py -p "$policy" --pace 4 --slow 0:5
        each_batch_once 3 13
        each_sample 3
    done
}

@test "NumPy: movements and numbers arrive, and load reads the result" {
    passes 1 arrays.py
    json_true run/summary.json '.test_accuracy == 0.5 and .train_loss == 0.25'
    grep -q '"counted"' run/events.jsonl
    "$python" "$programs/load.py"
    mv trained in-run
    EBSP_LIBRARY=absent "$python" "$programs/arrays.py"
    cmp trained in-run
}

@test "without epochs the run ends with its programs, and their rest counts" {
    passes 2 'arrays.py --untold --accumulate 4'
    each_batch_once 3 13
    each_sample 3
}

@test "NumPy: workers with data of their own" {
    passes 2 'arrays.py --own'
    each_sample 3
    json_true run/summary.json '.samples == 150'
}

@test "GPU: two workers on one device equal one process" {
    needs_gpu
    CUDA_VISIBLE_DEVICES=0 passes 2 'equal.py AdamW --device cuda' -p bsp
    passes 1 'equal.py SGD --own --device cuda' -p bsp
}

@test "GPU: mixed precision with skipped steps" {
    needs_gpu
    passes 2 amp.py -p bsp
    each_batch_once 1 256
}
