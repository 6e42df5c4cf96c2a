#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# What ebsp computes and writes, held against PyTorch.  What needs no PyTorch is in
# tests/unit/test_reference.c.
# shellcheck disable=SC2154 # use_python sets $python
load ebsp

setup() {
    ebsp_setup
    torch=$EBSP_SRCDIR/tests/torch
    use_python
    requires "$python" -c 'import importlib.util as u; assert u.find_spec("torch")'
    # No compiled Python beside the sources, and one of two cores each.
    export PYTHONDONTWRITEBYTECODE=1 OMP_NUM_THREADS=1 PYTHONPATH=$EBSP_SRCDIR/python
}

# bats test_tags=heavy,slow
@test "the reference of the unit test equals PyTorch's results" {
    "$python" "$torch/make_reference.py" --check
}

# bats test_tags=extra
@test "gradients agree with PyTorch element by element" {
    local models=$EBSP_SRCDIR/models
    run -0 "$python" "$torch/compare.py" step \
        "$EBSP_BUILDDIR/tests/torch/dump_step" \
        "$models"/{mlp-mnist,lenet5-mnist,alexnet-cifar10}.json \
        "$models"/{alexnet-large-cifar10,resnet20-cifar10}.json
    [ "${#lines[@]}" -eq 5 ]
}

# A short training of ResNet-20, once for all tests: run/, data/ and the model
# in $model.
trained_resnet() {
    cd "$BATS_FILE_TMPDIR" || return
    if [ ! -e trained ]; then
        mkdir -p data
        "$python" "$torch/compare.py" data data
        expect 0 train "$EBSP_SRCDIR/models/resnet20-cifar10.json" -q -r run \
            -n 1 --epochs 3 --data-dir "$PWD" --set optimizer.lr=0.02 \
            --set 'data={"type":"raw","path":"data/data.json"}' \
            --set 'augment={}' --set batch=32
        touch trained
    fi
    model=$(json run/summary.json .checkpoint)/model.safetensors
}

# bats test_tags=heavy,extra
@test "PyTorch loads a trained model and evaluates it alike" {
    trained_resnet
    "$python" "$torch/compare.py" model "$model" data run/summary.json
    # there are ten classes, so the comparison has a meaning
    json_true run/summary.json '.test_accuracy > 0.2'
}

# bats test_tags=heavy,extra
@test "a trained model fits modules with other names" {
    local nets=$EBSP_SRCDIR/bench/pytorch/nets.py
    trained_resnet
    "$python" "$torch/compare.py" nets "$nets" "$model"
}

# bats test_tags=extra
@test "gradients and test loss of gpt-small agree with PyTorch" {
    local job=(gpt-small --data text.txt -q -n 1 --epochs 1)
    seq 600 >text.txt
    expect 0 train "${job[@]}" -r before --set data.windows=24
    expect 0 train "${job[@]}" -r after --init-from before \
        --set data.limit_train=1 --set global_batch=1 \
        --set 'optimizer={"lr": 1}' --set 'schedule={}'
    "$python" "$torch/gpt.py" after/init.safetensors \
        after/checkpoint-*/model.safetensors text.txt \
        "$(json after/summary.json .test_loss)"
}
