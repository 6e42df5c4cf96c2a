#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Workers of `ebsp train` that compute with PyTorch: on the processor, and on the
# GPU that tests/standin makes of it.
# shellcheck disable=SC2154,SC2030,SC2031 # helpers set variables; each case exports its own
load ebsp
load python
load ../tools/sshd

teardown() { sshd_teardown; }

need_pytorch() {
    needs torch
    python_in_path
}

need_card() {
    need_standin
    python_in_path
    PYTHONPATH+=:$programs/standin_site
}

# agree JOB DEVICE BATCH LIMIT: no result is further from the native one.
agree() {
    [ -e python ] || ln -s "$EBSP_SRCDIR/python" .
    [ -e compare_engines ] || cp "$EBSP_BUILDDIR/tests/torch/compare_engines" .
    ./compare_engines "$1" "$2" "$3" >distances
    echo "$1 on $2: $(xargs <distances)"
    awk -v limit="$4" '!($2 + 0 <= limit && $2 ~ /^[0-9]/) { bad = 1 }
        END { exit bad || NR != 11 }' distances
}

all_layers_agree() {
    local layers=$EBSP_SRCDIR/tests/torch/all-layers.json
    jq '.layers[-1] = {type: "mse"}' "$layers" >regression.json
    agree "$layers" "$1" 6 1e-4
    agree regression.json "$1" 1 1e-2
    agree "$EBSP_SRCDIR/tests/torch/all-sequence-layers.json" "$1" 3 1e-4
}

# A relu whose input rounds to the other side of 0 changes the gradient of the
# layers before it by some percent, and so does a maximum that rounding moves.
# Deep networks have a few of these, so here both are smooth; all-layers.json has
# the real ones.  Jobs for photos and tables take their input from the data.
shipped_jobs_agree() {
    local job
    for job in "$EBSP_SRCDIR"/models/*.json; do
        [[ $job != *schema* ]] || continue
        jq '{input: (.input // if .data.type == "images" then [3, 64, 64] else [5] end),
            layers: (.layers | walk(if . == "classes" then 50 else . end) |
                (.. | .type? | strings) |= ({relu: "gelu", maxpool: "avgpool"}[.] // .))}' \
            "$job" >"${job##*/}"
        agree "${job##*/}" "$1" 2 1e-3
    done
}

# make_job [JQ]: job.json has 2048 samples in mini-batches of 16.
make_job() {
    jq -n '{input: [1, 8, 8], batch: 16, epochs: 2, workers: 2,
        data: {type: "blobs", classes: 4, shape: [1, 8, 8], train: 1024},
        optimizer: {type: "sgd", lr: 0.02},
        layers: [{type: "conv2d", filters: 4, kernel: 3}, {type: "batchnorm"},
            {type: "tanh"}, {type: "dropout", rate: 0.1},
            {type: "dense", units: 4}, {type: "softmax_cross_entropy"}]} | '"${1:-.}" >job.json
}

# learns OPTION...: into run/, with each sample once, and replays.
learns() {
    rm -rf run
    expect 0 train job.json -r run --tune off "$@"
    has_learned
}

has_learned() {
    json_true run/summary.json '.samples == 2048 and .test_accuracy > 0.9'
    expect 0 chaos --check run
    expect 0 replay run
    stdout_has 'actions of the policy, all as recorded'
    stdout_has "parameters are not compared: their gradients were a device's"
}

# has_native_loss OPTION...: the run in run/ ends like a native one.
has_native_loss() {
    rm -rf native
    expect 0 train job.json -r native --tune off "$@"
    jq_true -s '(.[0].test_loss / .[1].test_loss - 1 | fabs) < 1e-3' \
        {run,native}/summary.json
}

# plans WORKERS OPTION...
plans() {
    expect 0 train job.json --dry-run "${@:2}"
    [[ $output =~ workers\ +$1[\ ,] ]]
}

# bats test_tags=sanitized,torches
@test "every layer and loss gives the native results on the processor" {
    need_pytorch
    all_layers_agree cpu
}

# bats test_tags=heavy,extra
@test "every layer and loss gives the native results on a GPU, pinned or not" {
    need_card
    all_layers_agree cuda
    jq '.layers[-2:-1] = [range(3) | {type: "dense", units: 600}]' \
        "$EBSP_SRCDIR/tests/torch/all-layers.json" >pieces.json
    STANDIN_FLOPS=1e8 STANDIN_BUS=1e8 agree pieces.json cuda 6 1e-4
    STANDIN_PIN=none agree pieces.json cuda 6 1e-4
}

# bats test_tags=heavy,slow
@test "every shipped job has the native gradient on the processor" {
    need_pytorch
    shipped_jobs_agree cpu
}

# bats test_tags=heavy,slow
@test "every shipped job has the native gradient on a GPU" {
    need_card
    shipped_jobs_agree cuda
}

# bats test_tags=live,sanitized,torches
@test "a worker with PyTorch trains the native model, and either kind resumes it" {
    need_pytorch
    make_job
    expect 0 train job.json -r run --hosts 'local device=cpu' -n 1 --epochs 1 \
        --eval-device cpu
    PATH=/nowhere "$EBSP" train --resume run --epochs 2 --device native
    has_learned
    has_native_loss -n 1
    expect 0 train --resume native --epochs 3 --device cpu
    json_true native/summary.json '.samples == 3072 and .test_accuracy > 0.9'
}

# bats test_tags=heavy,live,extra
@test "policies with local steps, peers and servers work, and so does bfloat16" {
    need_pytorch
    make_job
    local hosts=(--hosts 'local device=cpu cpu_workers=1')
    learns "${hosts[@]}" -p local:overlap=2
    learns "${hosts[@]}" -p gossip
    learns "${hosts[@]}" -p backup --servers 2
    learns "${hosts[@]}" -p asp --bfloat16
}

# bats test_tags=heavy,live,extra
@test "a teacher and robust weights act as they do natively" {
    need_pytorch
    make_job
    expect 0 train job.json -r teacher --tune off
    make_job '.distill = {teacher: "teacher"} | .robust = {type: "group"}'
    learns -n 1 --device cpu
    has_native_loss -n 1
}

# bats test_tags=heavy,live,extra
@test "each GPU gets a worker, and the evaluations use one" {
    need_card
    make_job '.workers = 4'
    learns --device cuda -p elasticbsp
    jq_true -s 'map(select(.event == "start"))[0].workers == 2' run/events.jsonl
    grep -q 'rank=1 gpu=1' run/log
    expect 0 eval run --device cuda --json
    jq_true -s '(.[0].test_loss / .[1].test_loss - 1 | fabs) < 1e-4' \
        run/summary.json - <<<"$output"
}

# bats test_tags=heavy,live,extra
@test "a card that only emulates bfloat16 is refused for it" {
    need_card
    make_job '.workers = 1'
    STANDIN_CAPABILITY=7 expect 3 train job.json -r run --device cuda:0 --bfloat16
    stderr_has 'it has no bfloat16: leave out --bfloat16'
}

# bats test_tags=heavy,live,extra
@test "the run says when loading holds a device back" {
    need_pytorch
    jq -n '{input: [3, 512, 512], batch: 8, epochs: 40, eval_every: 0,
        data: {type: "blobs", classes: 2, shape: [3, 512, 512], train: 64, test: 8},
        augment: {random_resized_crop: 0.5}, optimizer: {type: "sgd", lr: 0.01},
        layers: [{type: "maxpool", kernel: 1, stride: 256},
            {type: "dense", units: 2}, {type: "softmax_cross_entropy"}]}' >job.json
    expect 0 train job.json -r run -n 1 --device cpu
    [ "$(grep -c 'of the time for the loading of mini-batches' <<<"$stderr")" -eq 1 ]
}

# mnist_over_ssh OPTION...: sets $command; worker 1 computes with PyTorch.
mnist_over_ssh() {
    need_pytorch
    shared data/mnist
    need_sshd
    start_sshd 127.0.0.1
    printf '%s\n' local "127.0.0.1 device=cpu python=$python" >hosts
    command=(train mlp-mnist -r run --epochs 1 --hosts hosts --ssh "$sshd_client"
        --data-dir "$EBSP_SHARED/data" --set data.limit_train=16000)
}

has_learned_mnist() {
    json_true run/summary.json '.samples == 16000 and .test_accuracy > 0.85'
    expect 0 chaos --check run
    expect 0 replay run
}

# bats test_tags=heavy,live,extra
@test "a native worker and one with PyTorch learn MNIST over ssh" {
    mnist_over_ssh
    for policy in bsp ssp elasticbsp balance; do
        rm -rf run
        expect 0 "${command[@]}" -p "$policy"
        has_learned_mnist
        jq_true -s 'any(.event == "push" and .rank == 1)' run/events.jsonl
    done
}

# bats test_tags=heavy,live,extra
@test "a worker whose Python is killed is replaced, and no sample is lost" {
    mnist_over_ssh
    hold 5
    bg log ebsp "${command[@]}" -p bsp --on-worker-loss replace
    local train=$! worker
    held 0
    worker=$(jq 'select(.event == "ready" and .rank == 1).pid' run/events.jsonl)
    pkill -KILL -P "$worker" -f ebsp_engine
    release
    finish "$train" 120
    [ "$status" -eq 0 ]
    grep -q 'Python was killed by signal 9' run/log
    has_learned_mnist
}

@test "only a number that nobody has given follows the GPUs" {
    make_job '.workers = 4'
    export CUDA_VISIBLE_DEVICES=3,5,7
    plans 4
    plans 4 --device cpu
    plans 3 --device cuda
    plans 1 --device cuda:1
    plans 2 --device cuda -n 2
    plans 3 --hosts 'local device=cuda'
    plans 4 --device cuda --hosts 'local cpu_workers=1'
    plans 1 --device cuda --hosts 'local device=native'
    plans 2 --device native --hosts 'local device=cuda cpu_workers=1'
}

# bats test_tags=live
@test "a run names the option once if a GPU is unused" {
    make_job
    export CUDA_VISIBLE_DEVICES=0
    expect 0 train job.json -r run --tune off
    [ "$(grep -c -- '--device cuda' <<<"$stderr")" -eq 1 ]
    expect 0 train job.json -r other --tune off --device native
    [[ $stderr != *--device* ]]
}

@test "what a device cannot do is refused before the start" {
    make_job
    expect 7 train job.json -r run --device cuda -p salf
    stderr_has 'a worker with a device computes all of it'
    expect 3 train job.json -r run --hosts 'local device=cuda' --set faults.verify=1
    stderr_has 'a device rounds otherwise'
    expect 3 train job.json -r run --device cuda -p swarm --set pipeline.stages=2
    stderr_has 'and no stage'
    expect 3 train job.json lenet5-digits -r run --device cuda
    stderr_has 'computes one network'
    expect 3 train job.json -r run --bfloat16
    stderr_has 'give --device'
    expect 3 train job.json -r run --device gpu
    stderr_has 'such as cuda, cuda:1'
    expect 3 run --hosts 'local device=cuda' -- true
    stderr_has 'chooses its device itself'
    [ ! -e run ]
}

# bats test_tags=live,extra
@test "a missing Python, PyTorch or device ends the run with the remedy" {
    need_pytorch
    make_job '.workers = 1'
    CUDA_VISIBLE_DEVICES='' expect 3 train job.json -r a --device cuda
    stderr_has 'install the driver and a PyTorch for this GPU'
    CUDA_VISIBLE_DEVICES='' expect 3 train job.json -r early --eval-device cuda
    stderr_has '--eval-device: device cuda: '
    [ ! -e early ]
    mkdir broken
    echo 'raise ImportError("not here")' >broken/torch.py
    PYTHONPATH=$PWD/broken expect 3 train job.json -r b --device cpu
    stderr_has 'has no PyTorch (not here): install it'
    run -3 env PATH="$PWD/broken" "$EBSP" train job.json -r c --device cpu
    [[ $output == *'no Python was found'* ]]
}
