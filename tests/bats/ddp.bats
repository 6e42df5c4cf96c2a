#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# ebsp run --ddp in the place of torchrun.
# shellcheck disable=SC2016,SC2154 # scripts; variables of the loaded files
load ebsp
load python
load ../tools/slurm
load ../tools/sshd

teardown() {
    [ -z "${slurm_pids:-}" ] || stop_slurm
    sshd_teardown
}

# The script gets neither the package nor its library from the user.
prepare() {
    needs torch
    unset PYTHONPATH EBSP_LIBRARY
    restless=$EBSP_BUILDDIR/tests/tools/restless.so
    script=("$python" "$programs/ddp.py")
}

# run_torchrun [FEATURE...]: saves the parameters that it gives as "expected".
# The PyTorch of Debian 13 lacks libuv, and torchrun ignores USE_LIBUV for the
# stores that it serves itself.  So it uses a file, and rank 0 serves the ranks.
run_torchrun() {
    USE_LIBUV=0 TORCH_DISABLE_SHARE_RDZV_TCP_STORE=1 \
        "$python" -m torch.distributed.run --nproc_per_node 2 --rdzv_backend c10d \
        --rdzv_conf store_type=file --redirects 1 --tee 1 \
        "$programs/ddp.py" expected "$@"
}

is_as_expected() {
    [[ $output$stderr == *"shares: $1"*'same: True'* ]]
}

# bats test_tags=extra
@test "unequal shares give the parameters of torchrun, also after a kill" {
    prepare
    run_torchrun
    expect 0 run --ddp -r run -n 2 -p "$restless" -- \
        "${script[@]}" got same=expected kill=1
    is_as_expected unequal
    stderr_has 'assumes that the loss is a mean over samples'
    stderr_has 'starting it again (1 of 3)'
    stderr_has 'with --ddp ebsp can take no checkpoint'
    expect 0 report run
}

# The fast rank enters first, and so pushes before the policy knows the other.
# bats test_tags=slow
@test "under bsp the ranks go on after a restart, whichever pushes first" {
    prepare
    run_torchrun
    expect 0 run --ddp -r run -n 2 -p bsp --pace 20 --slow 1:4 -- \
        "${script[@]}" got same=expected kill=1
    is_as_expected equal
    stderr_has 'starting it again (1 of 3)'
}

# bats test_tags=slow
@test "a launcher and its child open groups, and class weights are torchrun's" {
    prepare
    run_torchrun classes
    expect 0 run --ddp -n 2 -p "$restless" -- \
        "${script[@]}" got same=expected classes launches
    is_as_expected unequal
}

# bats test_tags=slow
@test "any sampler with a rank and a world size is balanced, also behind torchrun" {
    prepare
    run_torchrun foreign
    expect 0 run --ddp -n 2 -p "$restless" -- "$python" -m torch.distributed.run \
        --nproc_per_node 2 "$programs/ddp.py" got same=expected foreign
    is_as_expected unequal
    expect 0 run --ddp -n 2 --max-batch 1:5 -- "${script[@]}" got same=expected foreign
    is_as_expected unequal
}

# bats test_tags=slow
@test "a script that gathers its rows keeps equal shares" {
    prepare
    expect 0 run --ddp -n 2 -p "$restless" -- "${script[@]}" got gathers
    stderr_has 'all ranks keep equal shares: the script gathers rows'
}

# bats test_tags=slow
@test "a rank without memory gets a limit, which holds from the first step" {
    prepare
    run_torchrun subclass
    expect 0 run --ddp -r run -n 2 -p "$restless" -- \
        "${script[@]}" got same=expected subclass memory=9
    is_as_expected unequal
    stderr_has 'next time say --max-batch 1:8'
    [ "$(grep -c '"spawn"' run/events.jsonl)" -eq 4 ]
}

# bats test_tags=slow
@test "a limit that cannot hold is refused with the reason" {
    prepare
    expect 1 run --ddp -n 2 -p balance --max-batch 1:8 -- \
        "${script[@]}" got uncut memory=9
    stderr_has 'limits of --max-batch: the loader has no mini-batches'
    expect 1 run --ddp -n 2 --max-batch 1:8 -- "${script[@]}" got seeds
    stderr_has "samplers differ in more than the rank"
    expect 3 run --ddp -n 2 -p balance --max-batch 0:12 --max-batch 1:8 -- \
        "${script[@]}" got
    stderr_has 'add up to 20'
}

# bats test_tags=slow
@test "skipped mini-batches of an unknown size leave the weights right" {
    prepare
    run_torchrun skips
    expect 0 run --ddp -n 2 -p "$restless" -- \
        "${script[@]}" got same=expected skips
    is_as_expected unequal
    stderr_has 'all ranks keep equal shares: the loop has skipped'
}

# bats test_tags=slow
@test "under Join the steps of the rank with the most samples are counted" {
    prepare
    expect 0 run --ddp -r run -n 2 -p balance -- "${script[@]}" got join
    stderr_has 'all ranks keep equal shares: the script uses Join'
    json_true run/summary.json '.samples == 3 * (64 + 96)'
}

# bats test_tags=extra
@test "ranks get torchrun's variables, all GPUs, and their own sitecustomize" {
    prepare
    mkdir own
    echo 'print("own hook")' >own/sitecustomize.py
    PYTHONPATH=$PWD/own CUDA_VISIBLE_DEVICES=0,1 expect 3 run --ddp -n 1 \
        --env MASTER_PORT=7 -- "$python" -c 'import os
print(*map(os.getenv, """RANK WORLD_SIZE LOCAL_RANK MASTER_ADDR MASTER_PORT
    CUDA_VISIBLE_DEVICES""".split()))'
    [[ $output$stderr == *'own hook'*'0 1 0 127.0.0.1 7 0,1'* ]]
    stderr_has 'does it use DistributedDataParallel?'
    expect 0 check --ddp -n 1 -p balance --json -- "${script[@]}" got
    jq_true '.proof.verdict == "ok"' <<<"$output"
    expect 2 run --ddp -p asp -- true
    stderr_has 'only bsp and balance apply'
}

@test "ranks get torchrun's defaults, and keep the user's choice for NCCL" {
    local show='echo "$ROLE_NAME $TORCHELASTIC_USE_AGENT_STORE $TORCH_NCCL_ASYNC_ERROR_HANDLING."'
    unset TORCH_NCCL_ASYNC_ERROR_HANDLING
    TORCHELASTIC_USE_AGENT_STORE=False expect 3 run --ddp -n 1 -- sh -c "$show"
    [[ $output$stderr == *'default True 1.'* ]]
    TORCH_NCCL_ASYNC_ERROR_HANDLING=3 expect 3 run --ddp -n 1 -- sh -c "$show"
    [[ $output$stderr == *'default True 3.'* ]]
}

# bats test_tags=slow
@test "another loader keeps equal shares, and restarts have a limit" {
    prepare
    run_ebsp run --ddp -r run -n 2 -p "$restless" --max-restarts 1 -- \
        "${script[@]}" got uncut kill=2
    [ "$status" -ne 0 ]
    stderr_has 'all ranks keep equal shares: the loader has no mini-batches'
    [ "$(grep -c '"spawn"' run/events.jsonl)" -eq 4 ]
}

# bats test_tags=slow
@test "over ssh bsp keeps equal shares, and balance spares a slow rank" {
    prepare
    need_sshd
    start_sshd 127.0.0.1 127.0.0.2
    run_torchrun
    local hosts=(--ssh "$sshd_client" --hosts "127.0.0.1,127.0.0.2")
    expect 0 run --ddp "${hosts[@]}" -- "${script[@]}" got same=expected
    is_as_expected equal
    expect 0 run --ddp "${hosts[@]}" -p balance --pace 20 --slow 1:4 -- \
        "${script[@]}" got same=expected
    is_as_expected unequal
}

# bats test_tags=slow
@test "the tasks of a Slurm job are the ranks" {
    prepare
    start_slurm
    run_torchrun
    # The names of these nodes have no addresses.
    run --separate-stderr -0 -- salloc --quiet -N2 -n2 "$EBSP" run --ddp \
        -p "$restless" --env MASTER_ADDR=127.0.0.1 -- \
        "${script[@]}" got same=expected
    is_as_expected unequal
}

# bats test_tags=extra
@test "a script without DDP is refused in its first steps, unless it may still join" {
    prepare
    cat >plain.py <<'END'
import torch
for _ in range(5):
    torch.ones(1, requires_grad=True).backward()
open("trained", "w").close()
END
    expect 1 run --ddp -n 1 -- "$python" plain.py
    stderr_has 'trains without DistributedDataParallel: leave out --ddp'
    [ ! -e trained ]
    expect 3 run --ddp -n 1 -- sh -c "'$python' plain.py; true"
    stderr_has 'unless a training with DDP follows'
    [ -e trained ]
    echo 'torch.distributed.init_process_group("gloo")' >>plain.py
    expect 3 run --ddp -n 1 -- "$python" plain.py
    stderr_has 'unless a training with DDP follows'
}
