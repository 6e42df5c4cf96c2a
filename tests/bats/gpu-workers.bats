#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# In lockstep a host has a worker for each GPU, or for each group of them, and
# may add some without one.
# shellcheck disable=SC2154,SC2030,SC2031 # helpers set variables; each case exports its own
load ebsp
load python
load ../tools/sshd

teardown() { sshd_teardown; }

# plans WORKERS OPTION...
plans() {
    expect 0 run --dry-run "${@:2}" -- true
    stdout_has "workers  $1 on"
}

train() {
    expect 0 run -r run -p balance "$@" -- "$python" "$programs/gain.py" 8 3
}

# have_seen LIST...: the GPUs of each rank.
have_seen() { diff <(printf '%s\n' "$@") <(cat gpus-*); }

@test "only a number that nobody has given follows the GPUs" {
    export CUDA_VISIBLE_DEVICES=3,5
    plans 2 -p balance
    plans 2 -p auto --hosts local
    plans 2 --ddp -p balance
    plans 3 -p balance --env CUDA_VISIBLE_DEVICES=0,1,2
    plans 5 -p balance --env CUDA_VISIBLE_DEVICES=0,1,2,3,4 --max-batch 4:8
    plans 3 -p balance -n 3
    plans 1 -p balance --hosts local:1
    plans 2 -p balance --hosts 'local slots=1 cpu_workers=1'
    plans 4 -p bsp
    CUDA_VISIBLE_DEVICES='' plans 4 -p balance
    expect 3 run --dry-run --ddp -p balance --hosts 'local cpu_workers=1' -- true
    stderr_has 'cpu_workers= behind a host is for'
}

@test "a number of workers fills the GPUs first, and then the processors" {
    export CUDA_VISIBLE_DEVICES=3,5
    train --hosts 'local cpu_workers=1' -n 2
    have_seen 3 5
    plans 3 -p balance --hosts 'local cpu_workers=1' -n 3
    expect 3 run --dry-run -p balance --hosts 'local cpu_workers=1' -n 4 -- true
    stderr_has "4 workers, but the hosts have 3 slots"
}

@test "a host has a worker for each group of GPUs" {
    export CUDA_VISIBLE_DEVICES=3,5,7
    plans 2 -p bsp --gpu-groups 0+1,2
    plans 1 -p balance --gpu-groups 2
    plans 1 -p balance --gpu-groups all --hosts local
    plans 3 -p balance --gpu-groups all -n 3
    plans 3 --gpu-groups all --hosts 'local gpu_groups=0,1+2 cpu_workers=1'
    expect 2 run --gpu-groups 0+0 -- true
    expect 3 run --hosts 'local gpu_groups=' -- true
    expect 3 run --ddp --gpu-groups all -- true
    expect 3 run --ddp --hosts 'local gpu_groups=all' -- true
    expect 3 run --gpu-groups 3+5 -- true
    stderr_has 'name GPU 3, but the host shows 3 GPUs'
}

# bats test_tags=extra
@test "a program sees its group of GPUs, also after a resume" {
    local line='worker 0 gets GPUs 7+3, worker 1 gets GPU 5; 1 stays idle'
    export CUDA_VISIBLE_DEVICES=3,5,7,9
    expect 0 check -p bsp --gpu-groups 2+0,1 -- "$python" -V
    stdout_has "$line"
    train --hosts 'local gpu_groups=2+0,1'
    stderr_has "$line"
    rm gpus-*
    expect 0 run --resume run
    have_seen 7,3 5
}

@test "a script that fails before its join learns of GPUs only if it lacks some" {
    local advice="sees 1 of its host's 2 GPUs: if the script needs more, give --gpu-groups"
    export CUDA_VISIBLE_DEVICES=3,5
    echo 'import sys, ebsp; sys.exit(1)' >count.py
    expect 1 run -p balance -- "$python" count.py
    [ "$(grep -cF "$advice" <<<"$stderr")" -eq 1 ]
    run_ebsp check -p balance -- "$python" count.py
    stderr_has "$advice"
    expect 1 run -p balance --gpu-groups all -- "$python" count.py
    [[ $stderr != *--gpu-groups* ]]
}

# bats test_tags=extra
@test "another host has its own groups of GPUs" {
    need_sshd
    start_sshd 127.0.0.1
    printf '%s\n' local '127.0.0.1 gpu_groups=2+0,1' >hosts
    train --ssh "$sshd_client" --hosts ./hosts --gpu-groups all \
        --env EBSP_LIBRARY --env CUDA_VISIBLE_DEVICES=3,5,7
    have_seen 3,5,7 7,3 5
}

@test "ebsp check reports on all hosts if one cannot be asked for its GPUs" {
    printf '#!/bin/sh\necho "no route to host" >&2\nexit 255\n' >ssh
    chmod +x ssh
    mkdir folder && cd folder
    run_ebsp check -p balance --hosts local,127.0.0.1 --ssh ../ssh --send . \
        --json -- "$python" -V
    [ "$status" -ne 0 ]
    jq_true '.hosts | length == 2' <<<"$output"
}

@test "a host that is named slurm is not taken for an allocation" {
    echo slurm >hosts
    plans 1 -p balance --hosts ./hosts --ssh false
}

# bats test_tags=extra
@test "a worker on the processors sees no GPU, also after a resume" {
    local line='worker 0 gets GPU 3, worker 1 gets GPU 5, worker 2 uses the processors'
    export CUDA_VISIBLE_DEVICES=3,5
    expect 0 check -p bsp --hosts 'local slots=2 cpu_workers=1' -- "$python" -V
    stdout_has "$line"
    train --hosts 'local cpu_workers=1'
    stderr_has "$line"
    have_seen 3 5 ''
    rm gpus-*
    expect 0 run --resume run
    have_seen 3 5 ''
}

@test "another host is asked for its GPUs" {
    need_sshd
    start_sshd 127.0.0.1
    train --ssh "$sshd_client" --hosts 127.0.0.1,local:1 \
        --env EBSP_LIBRARY --env CUDA_VISIBLE_DEVICES=3,5
    have_seen 3 3 5
    json_true run/job.json '.hosts == ["127.0.0.1:2", "local:1"]'
}

# bats test_tags=extra
@test "the GPUs of another host come before the processors of the first" {
    need_sshd
    start_sshd 127.0.0.1
    printf '%s\n' 'local slots=1 cpu_workers=1' 127.0.0.1 >hosts
    train --ssh "$sshd_client" --hosts ./hosts -n 3 \
        --env EBSP_LIBRARY --env CUDA_VISIBLE_DEVICES=3,5
    have_seen 3 3 5
}
