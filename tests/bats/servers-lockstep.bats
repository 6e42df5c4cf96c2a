#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Programs in lockstep whose sums parameter servers compute.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load jobs
load python

shares=$EBSP_BUILDDIR/tests/tools/shares
restless=$EBSP_BUILDDIR/tests/tools/restless.so

# near TOLERANCE STEPS: the run has printed the line of the program alone.
near() {
    { "$shares" "$2" && sed -n 's/.* rank=[0-9]* line /line /p' run/log; } |
        awk -v most="$1" '{ print } NR == 1 { a = $2; b = $3 }
            END { exit NR != 2 || (a - $2) ^ 2 + (b - $3) ^ 2 > most ^ 2 }'
}

@test "the sums are those of the program alone, and pass the coordinator by" {
    expect 0 run -r run -n 3 -p "$restless" --servers 2 "$shares" 20 300000
    near 1e-5 20
    # Only the final state has gone to the coordinator.
    json_true run/summary.json 'all(.per_worker[]; .bytes_pushed < 2 * 1200000)
        and ([.servers[].bytes_received] | add) > 3 * 20 * 1200000'
}

@test "the servers compress with the job's codecs, or with a policy's bits" {
    expect 0 run -r run -n 2 -p balance --servers 3 --set compress=int4 \
        --set compress_back=int4 "$shares" 20 30000
    near 0.02 20
    json_true run/summary.json \
        'all(.servers[]; .bytes_received, .bytes_sent | . < 2 * 20 * 40000 / 6)'
    rm -r run
    expect 0 run -r run -n 2 -p "$restless:wild=1" --servers 3 "$shares" 20 30000
    near 0.02 20
}

# has_bits CODEC OPTIONS BITS: with this codec both ways, and these options of the
# program, all members end with these numbers.
has_bits() {
    rm -rf run
    expect 0 run -r run -n 3 -p "$restless" --servers 2 --set "compress=$1" \
        --set "compress_back=$1" -- "$shares" "$2" 6 300000
    [ "$(grep -o 'bits .*' run/log | sort -u)" = "bits $3" ]
    json_true run/summary.json '(.servers | length) == 2 and .routes == null'
}

@test "the servers give the same bits in every release" {
    script_shares 3:5:8 7:4:5
    has_bits none -c '0x1.2a5844p-3 -0x1.bcd174p-3'
    has_bits none -cb '0x1.293852p-3 -0x1.bba8f4p-3'
    has_bits topk:0.3 -cr '0x1.8a6d08p-4 -0x1.6b9a68p-3'
}

@test "the servers make the means of local steps" {
    passes 2 local_arrays.py -p "$restless:steps=3" --servers 2
}

@test "the share of a member that is killed or cut off counts whole or not at all" {
    printf '%s\n' 'worker:1 pushing 4 kill' 'worker:2 computing 9 cut' >schedule
    disturb_endless -n 3 -p "$restless" --servers 2 --pace 50 -- "$shares" 1000000 300000
    # The program repeats a step that lacks a share.
    near 1e-5 "$(grep -c '"event":"commit".*"samples":64[,}]' run/events.jsonl)"
}

# bats test_tags=extra
@test "a server that is killed in a later training disturbs no worker" {
    hold 20
    bg log ebsp run -r run -n 2 -p balance:leave_out=0 --servers 2 -- "$shares" -t 40 100
    held 0 1
    kill -KILL "$(server_pid 1)"
    wait_for log 'the run needs it no more'
    release
    finish "${pids[0]}"
    [ "$status" -eq 0 ]
    json_true run/summary.json '.trainings == 2'
    run ! grep 'cut rank=' run/log
}

@test "after a killed server the run goes on from its checkpoint" {
    hold 20
    bg log ebsp run -r run -n 2 -p balance --servers 2 \
        --set checkpoint_every=0.01 "$shares" 200 100
    wait_for run/events.jsonl '"event":"checkpoint"'
    kill -KILL "$(server_pid 1)"
    wait_for log 'the run goes on from run/checkpoint'
    grep -q "parameter server 1 .*killed by signal 9" log
    release
    finish "${pids[0]}"
    [ "$status" -eq 0 ]
    near 1e-5 200
}

# bats test_tags=heavy,extra
@test "a script with gradients that leave early, statistics and absent tensors" {
    needs torch
    passes 2 "lockstep.py optimizers" -p "$restless" --servers 3
}

# bats test_tags=heavy,slow
@test "other scripts, and local steps" {
    local case
    needs torch
    for case in tokens statistics gan; do
        passes 2 "lockstep.py $case" -p "$restless" --servers 2
    done
    passes 3 "local_steps.py with_loader 3" -p "$restless:steps=3" --servers 2
    passes 3 "local_steps.py with_loader 3+1" --servers 2 \
        -p "$restless:steps=3,overlap=1"
    passes 2 "local_steps.py with_loader 0" -p "$restless:steps=2,wild=1" \
        --servers 2
}
