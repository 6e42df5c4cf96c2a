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

# bats test_tags=extra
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

# bats test_tags=slow
@test "habits that mean something else in a run get a warning" {
    needs torch
    passes 2 habits.py
}

# bats test_tags=slow
@test "odd tensors, endless samplers and wrapped loaders are taken or named" {
    needs torch
    "$python" "$programs/odd.py"
}

# bats test_tags=extra
@test "weights and the evaluating worker's rate count; a resume finds its place" {
    needs torch
    passes 2 'resumed.py 2' -p bsp
    rm passed-*
    expect 0 run --resume run -- "$python" "$programs/resumed.py" 3
    have_passed 2
    "$python" -c 'from ebsp._state.model_file import read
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

# rules_hold CHECK...: these functions of rules.py have passed.  The first case that asks
# runs the script for all of them.
rules_hold() {
    local check
    needs torch
    mkdir -p "$BATS_FILE_TMPDIR/rules"
    cd "$BATS_FILE_TMPDIR/rules" || return
    if [ ! -e counted ]; then
        passes 1 arrays.py
        mv run counted
        bg log ebsp run -r run -n 1 --on-worker-loss abort -- "$python" "$programs/rules.py" counted
        finish "${pids[-1]}"
        echo "$status" >status
    fi
    for check; do
        grep -qx "$check" checked || ! cat log || return
    done
}

@test "PyTorch: a script that runs alone is left as it is" {
    rules_hold alone_nothing_is_loaded_or_touched
}

@test "PyTorch: load fills a module by the names of its tensors" {
    rules_hold load_fills_a_module_by_names
}

@test "PyTorch: what dealt mini-batches cannot do is refused by name" {
    rules_hold join_refuses_what_it_cannot_do a_second_optimizer_is_noticed mistakes_are_named
}

@test "PyTorch: a peek, a break, a closure and hooks use each mini-batch once" {
    rules_hold a_look_at_the_data_uses_nothing_up the_epoch_goes_on_after_a_break \
        a_step_calls_closure_and_hooks
    each_batch_once 7 7
}

@test "PyTorch: accumulated gradients all arrive, also in low precision" {
    rules_hold a_skipped_step_loses_only_its_gradient a_push_stands_for_all_since_the_last \
        all_gradients_have_arrived
    [ "$(<status)" -eq 0 ]
}

# bats test_tags=extra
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
    jq_true -s 'any(.event == "push" and (.batches | length > 1))' run/events.jsonl
}

# bats test_tags=extra
@test "uneven workers use each sample once per epoch" {
    local policy
    for policy in asp ssp elasticbsp elasticbsp:between=local; do
        passes 2 arrays.py -p "$policy" --pace 4 --slow 0:5
        each_batch_once 3 13
        each_sample 3
    done
}

# bats test_tags=versions
@test "NumPy: movements and numbers arrive, and load reads the result" {
    passes 1 arrays.py
    json_true run/summary.json '.test_accuracy == 0.5 and .train_loss == 0.25'
    grep -q '"counted"' run/events.jsonl
    "$python" "$programs/load.py"
    mv trained in-run
    EBSP_LIBRARY=absent "$python" "$programs/arrays.py"
    cmp trained in-run
}

# bats test_tags=extra
@test "without epochs the run ends with its programs, and their rest counts" {
    passes 2 'arrays.py --untold --accumulate 4'
    each_batch_once 3 13
    each_sample 3
}

# bats test_tags=extra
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
