#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Fine-tunes a public model of 135 million parameters on two hosts at 1 Gbit/s.  The
# coordinator has a third machine, so every state crosses a cable.  This needs 12 GB
# of memory.
# bats file_tags=slow,large
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load jobs
load python
load routes
load ../tools/netns

MODEL=HuggingFaceTB/SmolLM2-135M-Instruct
BITSANDBYTES=bitsandbytes==0.51.0
script=$EBSP_SRCDIR/tests/torch/fine_tune.py
export EBSP_TEST_PATIENCE=10 USE_HUB_KERNELS=NO HF_HUB_DISABLE_PROGRESS_BARS=1

prepare() {
    local i
    need_netns
    need_newest_python
    model=$(HF_HUB_OFFLINE=0 "$python" -c 'import sys, huggingface_hub as hub
print(hub.snapshot_download(sys.argv[1], allow_patterns=sys.argv[2:]))' \
        $MODEL config.json 'tokenizer*.json' model.safetensors) ||
        skip "cannot download $MODEL"
    machines 0 1 1
    for i in 0 1 2; do netns_rate $i 1gbit; done
}

has_checkpoint() { compgen -G 'run/checkpoint-*/manifest.json'; }

# survives WAY MOST: after a checkpoint the run loses its lead, and then its
# coordinator.  The resumed run ends within MOST of the script alone.
survives() {
    "$python" "$script" "$model" "$1" alone
    hold 3
    launch -r run -p balance:leave_out=0 --hosts "$names" --checkpoint-minutes 0 -- \
        "$python" "$script" "$model" "$1" together
    held 0 1
    bg ctl.log "$EBSP" ctl run checkpoint
    wait_for run/log 'control.*checkpoint'
    hold 5
    held 0 1
    while_running has_checkpoint
    kill -KILL "$(pid_of 0)"
    hold 7
    held 1
    kill -KILL "$run"
    within 60 is_gone "$(pid_of 1)"
    release

    launch --resume run
    finish "$run" 60
    cat run/log log
    [ "$status" -eq 0 ]
    grep 'result: no difference found' log
    json_true run/summary.json '.samples == 64'
    "$python" "$script" compare alone together "$2" >&3
}

@test "a full fine-tune equals the script alone after a kill and a resume" {
    prepare
    survives full 0.002
}

@test "so does QLoRA with an optimizer of 8 bits" {
    prepare
    "$python" -m pip install -q --no-deps --target packages $BITSANDBYTES ||
        skip "cannot download $BITSANDBYTES"
    PYTHONPATH+=:$PWD/packages
    survives qlora 0.002
}
