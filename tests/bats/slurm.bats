#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Runs in allocations of a real Slurm: one slurmctld and two nodes.
load ebsp
load jobs
load program
load ../tools/slurm

setup_file() { start_slurm; }
teardown_file() { stop_slurm; }
setup() {
    program_setup
    blobs_job job.json
}

teardown() {
    scancel --quiet --user="$(id -un)" || true
    ebsp_teardown
}

# in_job ARG... -- COMMAND...: run_ebsp in an allocation that salloc makes.
in_job() {
    local options=()
    while [ "$1" != -- ]; do
        options+=("$1")
        shift
    done
    shift
    run --separate-stderr -- salloc --quiet "${options[@]}" "$EBSP" "$@"
}

# steps_of LOG: workers that srun has started, as the launcher logs it.
nodes_of() { grep -o 'launch: rank=[0-9]* life=0 n[12]:' "$1/log" | sort; }

@test "an allocation is used: a worker for each task, on its node, by srun" {
    in_job -N2 -n3 -- train job.json -r run
    [ "$status" -eq 0 ]
    stderr_has 'Slurm job '
    stderr_has ': 3 workers on 2 nodes, 1 thread each (--hosts local:N: here'
    [ "$(nodes_of run | cut -d' ' -f2,4 | xargs)" = \
        "rank=0 n1: rank=1 n2: rank=2 n1:" ]
    expect 0 train job.json -q -r here -n 3
    [ "$(hash_of run)" = "$(hash_of here)" ]
}

# batch SCRIPT [ARG...]: submits it with sbatch's arguments; $job is its number.
batch() {
    local script=$1
    shift
    printf '#!/bin/sh\n%s\n' "$script" >script
    job=$(sbatch --parsable -o out "$@" script)
}

# batch_run TRAIN-ARGUMENTS [ARG...]: a run that lasts until it is ended.
batch_run() {
    batch "'$EBSP' train job.json -r run --pace 20 --set epochs=100000 \
        --set eval_every=0 $1; echo \"status \$?\"" "${@:2}"
    wait_for run/events.jsonl '"push"' 40
}

# stopped RUN: with a checkpoint, as an interruption leaves it.
stopped() {
    json_true "$1/summary.json" '.status == "stopped" and .checkpoint != null'
}

@test "scancel leaves a checkpoint, of parameter servers, too" {
    for servers in 0 2; do
        batch_run "--servers $servers" -N2 -n3
        scancel "$job"
        within 40 job_ended "$job"
        within 20 test -e run/summary.json
        stopped run
        within 20 no_leftovers
        rm -r run
    done
}

# bats test_tags=extra
@test "a run goes on after the loss of a node's parameter server" {
    batch_run "--servers hosts" -N2 -n2
    kill -KILL "$(server_pid 1)"
    wait_for run/log 'the run goes on from' 60
    expect 0 ctl run stop --wait
    within 40 job_ended "$job"
    json_true run/summary.json '(.servers | length) == 1'
}

# bats test_tags=extra
@test "signals that come before the end of the time reach the run through its steps" {
    # As sbatch --signal=TERM@60 sends them: to the steps, not to the script.
    for signal in TERM USR1; do
        batch_run "" -N2 -n2
        scancel --signal="$signal" "$job"
        within 40 job_ended "$job"
        stopped run
        grep -q "from Slurm: saving a checkpoint" out
        grep -q "^status 1[34]" out
        rm -r run
    done
}

# at_once JOB: it need not wait until Slurm would start it again.  Nodes refuse
# what a job is given in the second in which it was ended.
at_once() {
    within 40 waits_again "$1" &&
        within 10 is_later_than "$(date +%s)" &&
        scontrol update "JobId=$1" StartTime=now
}
is_later_than() { (($(date +%s) > $1 + 1)); }
waits_again() {
    scontrol -o show job "$1" | grep -q 'JobState=PENDING .* Restarts=1 '
}

@test "the example continues after its time limit, and ends when all is done" {
    blobs_job job.json '.epochs = 30 | .eval_every = 0'
    expect 0 train job.json -q -r whole -n 4 --set checkpoint_every=1
    hold 9
    PATH=$(dirname "$EBSP"):$PATH job=$(sbatch --parsable -o out \
        --cpus-per-task=1 "$EBSP_SRCDIR/examples/slurm.sh" job.json)
    wait_for "run-$job/events.jsonl" '"commit"' 40
    scancel --signal=TERM "$job"
    at_once "$job"
    release
    within 60 job_ended "$job"
    grep -q "Slurm has started this job again: run-$job continues" out
    json_true "run-$job/summary.json" '.status == "done" and .resumed'
    [ "$(hash_of "run-$job")" = "$(hash_of whole)" ]
}

# bats test_tags=extra
@test "a restarted job leaves finished runs and runs of others unchanged" {
    blobs_job job.json
    expect 0 train job.json -q -r foreign
    batch "for run in first foreign; do
        '$EBSP' train job.json --json -q -r \$run >\$run.json; echo \"\$run \$?\"
        done
        [ -n \"\$SLURM_RESTART_COUNT\" ] || scontrol requeue \$SLURM_JOB_ID" \
        -N1 --open-mode=append --requeue
    at_once "$job"
    within 60 job_ended "$job"
    diff <(grep -E '^(first|foreign) |done' out) - <<'EOF'
first 0
foreign 5
ebsp train: first is done already
first 0
foreign 5
EOF
    diff first.json first/summary.json
    [ "$(grep -c '"event":"run"' foreign/events.jsonl)" -eq 1 ]
}

# plan_of ALLOCATION [-- ARG...]: "workers 3, 2 threads; n1:2, n2:1" of a plan.
plan_of() {
    local options=()
    while (($#)) && [ "$1" != -- ]; do
        options+=("$1")
        shift
    done
    within 30 slurm_has_no_jobs # the one before may still hold its node
    salloc --quiet "${options[@]}" "$EBSP" train job.json --dry-run "${@:2}" |
        sed -n 's/^workers  *\([0-9]*, [0-9]* thread\).*/\1/p; s/^hosts  *//p' |
        xargs
}

@test "tasks, processors and components of an allocation; -n and --threads" {
    diff - <(
        plan_of -n3 -c2
        plan_of -N2 --exclusive
        plan_of -N2 --exclusive -- --threads 2
        plan_of -N1 -c4 -- -n 2
        plan_of -N1 : -N1 -n2
        plan_of -n3 -- --hosts local:2
        plan_of -n3 -- --hosts slurm
    ) <<'EOF'
3, 2 thread n1:2, n2:1
8, 1 thread n1:4, n2:4
4, 2 thread n1:2, n2:2
2, 2 thread n1:2
3, 1 thread n1:1, n2:2
2, 1 thread local:2
3, 1 thread n1:3
EOF
    in_job -n2 -- train job.json -r run -n 5
    [ "$status" -eq 3 ]
    stderr_has '5 workers, but Slurm job '
    stderr_has ' has 2 processors'
    expect 3 train job.json -r run --hosts slurm
    stderr_has 'this is no allocation of Slurm'
    [ ! -e run ]
}

# bats test_tags=extra
@test "workers of all components of a heterogeneous job" {
    in_job -N1 : -N1 -n2 -- train job.json -r run
    [ "$status" -eq 0 ]
    [ "$(nodes_of run | cut -d' ' -f2,4 | xargs)" = \
        "rank=0 n1: rank=1 n2: rank=2 n2:" ]
}

# gpus_of ALLOCATION...: the GPUs that the program of each rank sees. $groups may
# group them.
gpus_of() {
    rm -rf run gpu-*
    within 30 slurm_has_no_jobs
    # shellcheck disable=SC2016 # the program expands them
    salloc --quiet "$@" "$EBSP" run -r run ${groups:+--gpu-groups "$groups"} sh -c \
        'echo "$SLURMD_NODENAME:$CUDA_VISIBLE_DEVICES" >gpu-$EBSP_RANK
        exec ./client' >out 2>&1 || cat out
    cat gpu-* | xargs
}

# bats test_tags=extra
@test "a task with two GPUs gives both to its worker" {
    [ "$(groups=1+0 gpus_of -N2 -n2 --gpus-per-task=2)" = "n1:1,0 n2:1,0" ]
}

# bats test_tags=extra
@test "workers share out the GPUs of their node, however the job asks for them" {
    diff - <(
        gpus_of -N2 --gpus=3 --ntasks-per-node=2
        gpus_of -N1 -n2 --gpus=a:1,b:1
        gpus_of -N1 -n2 --gres=gpu:a:2
        gpus_of -n2 --ntasks-per-gpu=1
        gpus_of -N1 --gpus=a:2 : -N1 -n2 --gpus-per-task=1
        gpus_of -N2 -n4 --gpus-per-task=1
    ) <<'EOF'
n1:0 n2:0 n1:1 n2:0
n2:0 n2:1
n1:0 n1:1
n1:0 n1:1
n1:0 n2:0 n2:1
n1:0 n2:0 n1:1 n2:1
EOF
    local line='host n2 has 2 GPUs: worker 1 gets GPU 0, worker 3 gets GPU 1'
    grep -x "ebsp run: $line" out
    in_job -N2 --ntasks-per-node=2 --gpus=4 -- check -- ./client
    [ "$status" -eq 0 ]
    stdout_has "$line"
    in_job -N2 --gpus=4 -- run -r few ./client
    stderr_has 'host n1 has 2 GPUs: worker 0 gets GPU 0; 1 stays idle'
    in_job -N2 --gpus=4 -- check -- ./client
    stdout_has 'host n1 has 2 GPUs: worker 0 gets GPU 0; 1 stays idle'
}

@test "srun ebsp makes one run, unless each task names hosts of its own" {
    run -0 --separate-stderr -- srun -N2 -n4 --gpus-per-task=1 \
        "$EBSP" run -r run ./client
    [ "$(grep -c 'tasks of srun end, because task 0 starts' <<<"$stderr")" -eq 1 ]
    stderr_has 'host n1 has 2 GPUs: worker 0 gets GPU 0, worker 2 gets GPU 1'
    [ "$(nodes_of run | wc -l)" -eq 4 ]
    run -0 srun -n2 "$EBSP" train job.json -r trained
    [ "$(nodes_of trained | wc -l)" -eq 2 ]
    # shellcheck disable=SC2016 # each task expands it
    run -0 srun -n2 sh -c '"$EBSP" train job.json --hosts local -r $SLURM_PROCID'
    [ "$(hash_of 0)" = "$(hash_of 1)" ]
}

# bats test_tags=extra
@test "programs that end by Slurm's signal are no lost workers" {
    batch "'$EBSP' run -r run --pace 20 --max-restarts 0 ./client epochs=9999
        echo \"status \$?\"" -N2 -n2
    wait_for run/events.jsonl '"push"' 40
    # Slurm signals the processes in any order.  This one is the worst.
    local program
    program=$(program_of 1)
    kill -TERM "$(ps -o ppid= -p "$program" | xargs)" "$program"
    within 10 is_dead "$program"
    scancel --signal=TERM "$job"
    within 40 job_ended "$job"
    stopped run
    grep -x 'status 143' out
    run ! grep -i -e lost -e warning out
}

# bats test_tags=extra
@test "a step keeps the variables by which srun finds its cluster" {
    run -0 env SLURM_CONF_SERVER=a SLURM_SACK_SOCKET=b \
        "$EBSP" worker --exec-step printenv SLURM_CONF_SERVER SLURM_SACK_SOCKET
    [ "$output" = $'a\nb' ]
}

# on_login_node ARG...: ebsp on a machine of another name, which sees the files
# of the run but cannot reach its socket.  srun looks that name up.
on_login_node() {
    mkdir -p upper work
    # shellcheck disable=SC2016 # the inner shell expands them
    run --separate-stderr -- unshare --mount --uts sh -c 'hostname localhost &&
        mount -t overlay -o "lowerdir=run,upperdir=upper,workdir=work" overlay \
            run && exec "$@"' sh "$EBSP" "$@"
    # shellcheck disable=SC2154 # set by run
    echo "$output$stderr"
}

@test "ctl and top ask a batch job from the login node" {
    mkdir -p run upper work
    requires unshare --mount --uts sh -c \
        'hostname x && mount -t overlay -o lowerdir=run,upperdir=upper,workdir=work overlay run'
    rmdir run
    batch_run "" -N2 -n2 --gpus=4
    on_login_node ctl run status
    [ "$status" -eq 0 ]
    stdout_has training
    on_login_node top --once run
    [ "$status" -eq 0 ]
    stdout_has running
    on_login_node ctl run remove-worker 9
    [ "$status" -ne 0 ]
    on_login_node ctl run stop
    [ "$status" -eq 0 ]
    within 40 job_ended "$job"
    stopped run
}

# bats test_tags=extra
@test "a run whose job has ended is not reported as running" {
    batch_run "" -N1 -n1
    cp -r run copy
    scancel "$job"
    within 40 job_ended "$job"
    jq '.host = "elsewhere"' copy/coordinator.json >c
    mv c copy/coordinator.json
    expect 5 ctl copy status
    stderr_has "was on elsewhere, in Slurm job $job, which has ended"
    echo '{"host": "elsewhere"}' >copy/coordinator.json
    expect 5 ctl copy status
    stderr_has 'is, or was, on elsewhere: ask there'
}

@test "a worker that is killed is started again; nothing outlives the coordinator" {
    # Steps are no children of the coordinator: it is killed with one stopped.
    bg log salloc --quiet -N2 -n3 "$EBSP" train job.json -r run -q --pace 20 \
        --set epochs=100000 --set eval_every=0
    wait_for run/events.jsonl '"push"' 40
    kill -KILL "$(jq -s 'map(select(.event == "hello" and .rank == 1))[0].pid' \
        run/events.jsonl)"
    wait_for run/events.jsonl '"event":"ready".*"life":1' 40
    kill -STOP "$(jq -s 'map(select(.event == "hello" and .rank == 0))[0].pid' \
        run/events.jsonl)"
    kill -KILL "$(json run/coordinator.json .pid)"
    within 30 no_leftovers
}

# bats test_tags=slow
@test "a worker outlasts the silence of its node, and is replaced if that answers" {
    EBSP_TEST_SECOND=200 bg log salloc --quiet -N2 -n2 "$EBSP" train job.json \
        -r run --pace 20 --set epochs=100000 --set eval_every=0 \
        --set faults.min_silence=1.5 --set faults.max_silence=1.5
    wait_for run/events.jsonl '"push"' 40
    worker=$(agent_of 1)
    # shellcheck disable=SC2154 # slurm.bash sets it
    slurmd=$(<"$slurm_dir/n2.pid")
    kill -STOP "$worker" "$slurmd"
    run wait_for run/log 'rank=1 .* does not answer' 40
    kill -CONT "$worker" "$slurmd" # in any case, for the cases that follow
    [ "$status" -eq 0 ]
    wait_for log 'worker 1 .* is back after' 40
    [ "$(agent_of 1)" = "$worker" ]
    kill -STOP "$worker"
    wait_for run/events.jsonl '"event":"ready".*"life":1' 60
    expect 0 ctl run stop --wait
}
