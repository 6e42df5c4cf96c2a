#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# A worker on arm64 trains beside one of this machine.  The Arm host is an sshd
# whose sessions run under qemu, in the root that `tests/distro SUITE arm64` has
# prepared.  Only that script runs this file.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load ../tools/sshd

setup() {
    ebsp_setup
    python_in_path
    need_sshd
    on_arm=("$EBSP_SRCDIR/tests/roots/on-arm" "${EBSP_ARM_ROOT:?}")
    sshd_extra="ForceCommand exec ${on_arm[*]@Q} sh -c \"\$SSH_ORIGINAL_COMMAND\"" \
        start_sshd 127.0.0.1
    both=(--hosts 'local,127.0.0.1' --ssh "$sshd_client" --on-worker-loss abort)
}

teardown() { sshd_teardown; }

make_job() {
    jq -n '{input: [3, 8, 8], batch: 8, epochs: 2, ways: "blocked ooo ooo",
        data: {type: "blobs", classes: 4, shape: [3, 8, 8], train: 256, test: 64},
        optimizer: {type: "sgd", lr: 0.02},
        layers: [{type: "conv2d", filters: 16, kernel: 3}, {type: "batchnorm"},
            {type: "relu"}, {type: "conv2d", filters: 16, kernel: 3},
            {type: "maxpool", kernel: 2}, {type: "dropout", rate: 0.1},
            {type: "dense", units: 4}, {type: "softmax_cross_entropy"}]}' >job.json
}

# has_learned RUN: with pushes of both workers.
has_learned() {
    json_true "$1/summary.json" '.status == "done" and .test_accuracy > 0.9'
    jq_true -s '[.[] | select(.event == "push" and .samples > 0).rank] | unique == [0, 1]' \
        "$1/events.jsonl"
}

# trains_as_here JOB OPTION...: under bsp the loss is that of two local workers.
trains_as_here() {
    expect 0 train "$@" -r here -n 2 -p bsp
    expect 0 train "$@" -r run "${both[@]}" -p bsp
    jq_true -s '.[0].test_loss / .[1].test_loss - 1 | fabs < 0.01' {here,run}/summary.json
}

@test "the host is an Arm, and keeps its own ebsp" {
    make_job
    expect 0 check job.json "${both[@]:0:4}" --json
    stdout_has aarch64
    expect 0 train job.json -r run "${both[@]}" --send-ebsp --epochs 1
}

@test "a job trains the model of two local workers, with convolutions chosen here" {
    make_job
    trains_as_here job.json
    has_learned run
    expect 0 replay run
    stderr_has 'another build or processor (that of 127.0.0.1)'
}

@test "so does a language model" {
    seq 150 >text.txt
    trains_as_here gpt-small --data text.txt --push-data --epochs 1 \
        --set 'input=[8]' --set data.windows=48
}

@test "both make the same generated pictures" {
    trains_as_here lenet5-digits --epochs 1 --set data.train=128 --set data.test=32
}

@test "other policies, compression and parameter servers work" {
    local way options
    make_job
    for way in elasticbsp balance gossip 'bsp --servers 2 --set compress=int8'; do
        read -ra options <<<"$way"
        expect 0 train job.json -r "${options[0]}" "${both[@]}" -p "${options[@]}"
        has_learned "${options[0]}"
    done
}

@test "an Arm resumes a run of this machine" {
    make_job
    expect 0 train job.json -r "$EBSP_ARM_ROOT/tmp/moved" -n 2 --epochs 1
    "${on_arm[@]}" ebsp train --resume moved --epochs 2
    mv "$EBSP_ARM_ROOT/tmp/moved" .
    has_learned moved
    json_true moved/summary.json '.samples == 512'
}

@test "a NumPy script trains, and under balance the model that it trains alone" {
    mkdir code
    cp "$EBSP_SRCDIR/examples/softmax.py" code
    cd code
    export PYTHONPATH=$EBSP_SRCDIR/python PYTHONDONTWRITEBYTECODE=1 \
        EBSP_LIBRARY=$EBSP_BUILDDIR/libebsp.so.1
    echo 'print(f"norm {np.linalg.norm(w):.3f}")' >>softmax.py
    expect 0 run -r ../dealt "${both[@]}" --send . -p bsp -- python3 softmax.py
    has_learned ../dealt
    expect 0 run -r ../exact "${both[@]}" --send . -p balance:leave_out=0 -- python3 softmax.py
    has_learned ../exact
    stdout_has "$(python3 softmax.py | tail -n 1)"
}
