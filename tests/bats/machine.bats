#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Threads, processors and memory that a run may use: set by the environment,
# affinity masks, control groups.
load ebsp
load jobs

# digits_job: convolutions on a few samples, whose sums depend on the number of
# threads.
digits_job() {
    requires command -v jq
    jq '.data.train = 320 | .data.test = 100 | .epochs = 1 | .workers = 1' \
        "$EBSP_SRCDIR/models/lenet5-digits.json" >j.json
}

@test "with fewer OpenMP threads than asked for a run uses those there are" {
    digits_job
    expect 0 train j.json --tune off --threads 1 -r one -q
    OMP_THREAD_LIMIT=1 expect 0 train j.json --tune off --threads 2 -r limited
    stderr_has "1 of 2 threads"
    stderr_has "OMP_THREAD_LIMIT"
    [ "$(hash_of one)" = "$(hash_of limited)" ]
}

@test "OMP_DYNAMIC changes neither the number of threads nor the bits" {
    digits_job
    expect 0 train j.json --tune off --threads 2 -r two -q
    OMP_DYNAMIC=true expect 0 train j.json --tune off --threads 2 -r dynamic
    [[ $stderr != *"of 2 threads"* ]]
    [ "$(hash_of two)" = "$(hash_of dynamic)" ]
}

# masks PID...: the processors that each thread of these processes may use, one
# line for each set that there is.
masks() {
    local pid
    for pid; do
        cat "/proc/$pid"/task/*/status
    done | sed -n 's/^Cpus_allowed_list:[[:space:]]*//p' | sort -u
}

# train_on CMD...: starts a run by CMD and shows the masks of its processes once
# all compute.
train_on() {
    local run workers
    rm -rf run
    blobs_job j.json '.workers = 3 | .epochs = 1000000'
    bg out "$@" "$EBSP" train j.json -r run -q
    run=$!
    wait_for run/events.jsonl '"push"' >&2
    workers=$(pgrep -P "$run")
    # shellcheck disable=SC2086 # process ids
    masks "$run" $workers
    kill "$run"
    ended "$run"
}

# bats test_tags=extra
@test "workers use all processors where OpenMP is set to bind threads" {
    requires test "$(nproc)" -gt 1
    local all last
    all=$(masks "$$")
    last=${all##*[-,]}
    [ "$(train_on env OMP_PROC_BIND=true)" = "$all" ]
    [ "$(train_on env OMP_PLACES=cores OMP_PROC_BIND=close)" = "$all" ]
    # what leaves out processors still does
    [ "$(train_on env "OMP_PLACES={$last}")" = "$last" ]
    [ "$(train_on taskset -c "$last" env OMP_PROC_BIND=true)" = "$last" ]
}

# wait_policy CMD...: what the first worker of a run that is started by CMD has
# in its environment.
wait_policy() {
    local run worker
    rm -rf run
    bg out "$@" "$EBSP" train j.json -r run -q --threads 2
    run=$!
    wait_for run/events.jsonl '"push"' >&2
    worker=$(pgrep -P "$run" | head -n 1)
    tr '\0' '\n' <"/proc/$worker/environ" | sed -n 's/^OMP_WAIT_POLICY=//p'
    kill "$run"
    ended "$run"
}

# bats test_tags=extra
@test "threads sleep while they wait where there are too many for the processors" {
    blobs_job j.json ".workers = $(nproc) | .epochs = 1000000"
    [ "$(wait_policy env -u OMP_WAIT_POLICY)" = passive ]
    [ "$(wait_policy env OMP_WAIT_POLICY=active)" = active ]
    requires test "$(nproc)" -gt 1
    blobs_job j.json '.workers = 1 | .epochs = 1000000'
    [ -z "$(wait_policy env -u OMP_WAIT_POLICY)" ]
}

# seen CMD...: how many processors `ebsp check`, started by CMD, finds here.
seen() {
    "$@" "$EBSP" check j.json --json >check.json
    json check.json '.hosts[0].cpu.count'
}

@test "a check counts the processors of an affinity mask" {
    blobs_job j.json
    local all
    all=$(masks "$$")
    [ "$(seen env)" -eq "$(env -u OMP_NUM_THREADS nproc)" ]
    [ "$(seen taskset -c "${all##*[-,]}")" -eq 1 ]
}

# in_group QUOTA CMD...: with QUOTA microseconds of processor time in 100 ms; 77
# where no control group can be made.
in_group() {
    local group
    if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
        group=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)
    else
        group=/sys/fs/cgroup/cpu$(sed -nE 's/^[0-9]+:([^:]*,)?cpu(,[^:]*)?:(.*)/\3/p' \
            /proc/self/cgroup)
    fi
    group=${group%/}/ebsp-test-$$
    mkdir "$group" 2>/dev/null || return 77
    (
        { echo "$1 100000" >"$group/cpu.max" ||
            echo "$1" >"$group/cpu.cfs_quota_us"; } 2>/dev/null &&
            echo "$BASHPID" >"$group/cgroup.procs" || exit 77
        shift
        "$@"
    )
    local r=$?
    rmdir "$group"
    return "$r"
}

@test "a check counts the processors that a control group leaves" {
    requires test "$(nproc)" -gt 1
    requires in_group 50000 true
    blobs_job j.json
    [ "$(seen in_group 50000)" -eq 1 ]
    [ "$(seen in_group 150000)" -eq 2 ]
}

@test "--push-data works on a file system without locks, and reports it" {
    blobs_job j.json
    # in the place of ssh: what follows the host runs here
    cat >here <<'EOF'
#!/bin/sh
while [ "${1#127.}" = "$1" ]; do shift; done
shift
exec sh -c "$*"
EOF
    chmod +x here
    expect 0 train j.json -r local -n 3 -q
    preloading nolocks expect 0 train j.json -r run --push-data --ssh "$PWD/here" \
        --hosts 127.0.0.1:2,127.0.0.2 --remote-path "$EBSP"
    [ "$(grep -c "file system has no locks" <<<"$stderr")" -eq 1 ]
    [ "$(hash_of run)" = "$(hash_of local)" ]
    # one whole data set, and nothing of those that were received beside it
    [ "$(find .cache/ebsp/data -type f ! -name '*.lock' | wc -l)" -eq 1 ]
    [ -z "$(find .cache/ebsp/data -name '*.part*')" ]
}

@test "a bench works on a file system without locks, and reports it" {
    blobs_job j.json '.epochs = 1'
    preloading nolocks expect 0 bench j.json --virtual --seeds 1 -p bsp -o out
    stderr_has "the file system has no locks"
    preloading nolocks expect 0 bench j.json --virtual --seeds 1 -p bsp -o out
    expect 0 bench j.json --virtual --seeds 1 -p bsp -o out
    [[ $stderr != *"no locks"* ]]
}

# bats test_tags=extra
@test "a long measurement of convolutions says so, and counts up on a terminal" {
    requires command -v script
    local plan=(train "$EBSP_SRCDIR/bench/jobs/resnet20.json" --dry-run -v
        --set data.train=128 --set batch=64)
    XDG_CACHE_HOME=$PWD/piped expect 0 "${plan[@]}"
    stderr_has "measuring which convolutions are fastest"
    [[ $stderr != *$'\r'* ]]

    XDG_CACHE_HOME=$PWD/shown TERM=xterm \
        run -0 script -qec "'$EBSP' ${plan[*]@Q}" /dev/null
    [[ $output =~ "measuring: 0 %".*"measuring: "[1-9][0-9]" %"$'\r\e[K'[^m] ]]
}

# bats test_tags=slow
@test "bench says so, too, in virtual time and live" {
    local how
    for how in --virtual --seed=1; do
        XDG_CACHE_HOME=$PWD/cache$how expect 0 bench "$how" --seeds 1 -n 1 -o "out$how" \
            "$EBSP_SRCDIR/bench/jobs/resnet20.json" --epochs 1 --set batch=64 \
            --set data.train=64 --set data.test=16
        stderr_has "ebsp bench: measuring which convolutions are fastest"
    done
}

# bats test_tags=extra
@test "inspect --time says so, too, when it measures for long" {
    XDG_CACHE_HOME=$PWD/cache expect 0 inspect --time \
        "$EBSP_SRCDIR/bench/jobs/resnet20.json" --set batch=64
    stderr_has "ebsp inspect: measuring which convolutions are fastest"
}
