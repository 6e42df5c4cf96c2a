#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# torchrun and `accelerate launch` in the command of a run.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

# follows OPTION: runs the command that the last run has printed, and that
# begins with this option.
follows() {
    local words
    read -ra words < <(grep -m1 -o "ebsp run $1 .*" <<<"$output$stderr")
    expect 0 "${words[@]:1}"
}

# bats test_tags=slow
@test "torchrun is refused without --ddp, and the printed command works" {
    needs torch
    local torchrun=("$python" -m torch.distributed.run --nproc_per_node)
    expect 1 run -n 2 -- "${torchrun[@]}" 2 "$programs/ranks.py" labels
    follows --ddp
    stdout_has torchrun
    expect 1 run -n 2 -- "${torchrun[@]}" 2 "$programs/batch_norm.py" plain
    follows -n
    expect 1 run --ddp -n 2 -- "${torchrun[@]}" 8 "$programs/ranks.py" labels
    stderr_has 'ebsp run --ddp -n 8'
    expect 0 check --ddp -n 2 -p balance --json -- \
        "${torchrun[@]}" 2 "$programs/ranks.py" labels
    jq_true '.proof.verdict == "ok"' <<<"$output"
}

# bats test_tags=slow
@test "each worker can have a torchrun with one process and the same port" {
    need_newest_python
    expect 0 run -n 2 -p balance -- "$python" -m torch.distributed.run --master-port 29517 \
        "$programs/batch_norm.py" plain
}

# bats test_tags=slow
@test "accelerate launch keeps the settings of its file, but not its processes" {
    need_newest_python
    printf '%s\n' 'compute_environment: LOCAL_MACHINE' 'distributed_type: MULTI_GPU' \
        'num_processes: 2' 'gpu_ids: 6,7' 'mixed_precision: bf16' >many.yaml
    cat >train.py <<END
import os, runpy, sys
assert os.environ["ACCELERATE_MIXED_PRECISION"] == "bf16"
is_rank = "RANK" in os.environ
assert os.getenv("CUDA_VISIBLE_DEVICES") == (
    "6,7" if is_rank else "67"[int(os.environ["EBSP_" + "RANK"])])
sys.argv[1:] = ["labels" if is_rank else "plain"]
runpy.run_path("$programs/" + ("ranks.py" if is_rank else "batch_norm.py"))
END
    local launch=("$python" -m accelerate.commands.launch)
    expect 1 run -n 2 -- "${launch[@]}" --config_file many.yaml train.py
    (follows --ddp)
    follows -n
    expect 0 run --ddp -n 2 -- "${launch[@]}" --cpu --num_processes 2 \
        "$programs/ranks.py" labels
}

# bats test_tags=slow
@test "in a longer command the processes of torchrun may prepare data, but not train" {
    need_newest_python
    local launch_two="$python -m torch.distributed.run --nproc_per_node 2 --master-port 29518"
    printf '%s\n' 'import os' 'open("part" + os.environ["RANK"], "w")' >prepare.py
    expect 0 run -n 2 -- sh -c \
        "$launch_two prepare.py && $python $programs/results.py counter accelerate"
    ls part0 part1
    printf '%s\n' 'import torch' 'torch.ones(1, requires_grad=True).backward()' >train.py
    expect 1 run -n 1 -- sh -c "$launch_two train.py || exit"
    stderr_has 'ebsp run --ddp -n 2'
}
