#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Runs with joiners on this machine: ebsp-join(1).
# shellcheck disable=SC2154 # the variables of the files that are loaded
load ebsp
load jobs
load program
load join

setup() { program_setup; }

# Until `completes`, a run of this job makes only the steps that `works` allows.
held_job() {
    blobs_job j.json ".epochs = 5 | .eval_every = 0 | ${1:-.}"
    hold 3
}

@test "a run without workers of its own waits for -n, and computes what a local one does" {
    blobs_job j.json
    expect 0 train j.json -r local
    invite train j.json -n 2
    joiner a invitation
    within 20 status_has '.workers[0].state == "held"'
    status_has '.phase == "starting"'
    [ "$(stat -c %a invitation run/joiners.json | xargs)" = "600 600" ]
    secret=$(cut -d' ' -f5 invitation)
    for pid in $(leftovers); do
        run ! grep -qs "$secret" "/proc/$pid/cmdline" "/proc/$pid/environ"
    done
    expect 0 ctl run status
    stdout_has "invitation1    valid      used 1"
    stdout_has "connected  by invitation1, from 127.0.0.1:"

    expect 0 join - <invitation
    completes a
    [ "$(hash_of run)" = "$(hash_of local)" ]
    [ "$(grep -rl "$secret" . | sort | xargs)" = "./invitation ./run/joiners.json" ]
    expect 0 top run --once
    stdout_has joiner2@
    expect 0 report run
    grep -q joiner2@ run/report.html
}

# bats test_tags=sanitized,extra
@test "more joiners than -n come and go, and the run outlasts all of them" {
    held_job '.faults.rejoin = 0.2'
    invite train j.json -n 1
    joiner a invitation -n 2
    within 40 has_events 2 '"event":"ready"'
    works joiner1
    within 20 status_has '[.workers[] | select(.iterations > 0)] | length == 2'
    joiner b invitation
    works joiner2
    kill "${joiner_pid[a]}"
    joiner_ends a 143
    kill -KILL "${joiner_pid[b]}"
    wait_for log 'waiting for a joiner'
    status_has '.phase == "training" and any(.workers[]; .state == "vacant")'
    joiner c invitation
    works joiner3
    completes c
    replays_exactly run
}

# bats test_tags=slow
@test "a joiner waits for a free rank, and one that is removed gets no other" {
    held_job
    invite train j.json -n 2 --hosts local --max-workers 2
    joiner a invitation
    works joiner1
    joiner b invitation
    wait_for log 'all 2 ranks are taken'
    expect 0 ctl run remove-worker 1
    joiner_ends a 0
    works joiner2
    completes b
}

@test "uses and revocations hold, also after an interrupted run is resumed" {
    held_job
    invite train j.json -n 1
    expect 0 ctl run invite single --uses 1 --json
    [ "$output" = '{"ok":true,"name":"invitation2"}' ]
    joiner a single
    works joiner1
    expect 6 join single
    stderr_has "invitation2 is used up"
    joiner b invitation
    works joiner2
    joiner c invitation
    works joiner3
    expect 0 ctl run revoke joiner2
    joiner_ends b 6
    expect 2 ctl run revoke joiner9

    kill "$run"
    ends_with 143
    wait_for a.log 'the run is interrupted'
    bg log ebsp train --resume run
    run=$!
    wait_for log 'joiner1@.* has joined'
    wait_for log 'joiner3@.* has joined'
    expect 6 join invitation
    stderr_has "invitation1 is revoked"
    expect 0 ctl run revoke invitation1
    joiner_ends c 6
    completes a
}

# bats test_tags=slow
@test "joiners work with parameter servers, and a revoked one is out" {
    held_job
    invite train j.json -n 2 --servers 2
    joiner a invitation
    wait_for log 'joiner1@'
    joiner b invitation
    works joiner1
    expect 0 ctl run revoke joiner1
    joiner_ends a 6
    works joiner2
    completes b
}

# bats test_tags=extra
@test "joiners mix with each other and with the run's own workers" {
    held_job
    invite train j.json -n 4 --hosts local -p gossip
    joiner a invitation
    wait_for log 'joiner1@'
    joiner b invitation -n 2
    wait_for run/events.jsonl '"event":"mix"'
    expect 0 ctl run revoke joiner1
    joiner_ends a 6
    works joiner2
    release
    ends_with 0
    joiner_ends b 0
    expect 0 chaos --check run
    run ! grep 'cannot reach.*TLS' run/log
}

# table_in DIR: a table that the job j.json names as t.csv.
# The labels are in Windows-1252, for which iconv needs a file of the system.
table_in() {
    mkdir -p "$1"
    perl -e 'print "a,b,c,d,e,f,g,h,y\n";
        for $i (1 .. 90) { print join(",", map { $i * $_ % 17 / 7 } 1 .. 8), ",\xe4", $i % 3, "\n" }' \
        >"$1/t.csv"
}
is_sent() { compgen -G '.cache/ebsp/joined/ebsp/data/*' >/dev/null; }

# joins_table PATH: the run names this file, and the joiner the folder "own".
joins_table() {
    rm -rf run .cache
    blobs_job j.json ".epochs = 1 | .data = {type: \"csv\", path: \"$1\"}"
    invite train j.json -n 1 --data-dir there
    expect 0 join invitation --data-dir own
    ends_with 0
}

@test "a joiner reads data only below its folder, and is sent what it lacks" {
    table_in there
    table_in own
    joins_table t.csv
    [[ $stderr != *Landlock* ]] || skip "this kernel has no Landlock"
    run ! is_sent
    for path in "$PWD/there/t.csv" ../there/t.csv; do
        joins_table "$path"
        stderr_has "Permission denied"
        is_sent
    done
    ln -sf ../there/t.csv own/t.csv
    joins_table t.csv
    stderr_has "Permission denied"
    run ! grep -r "Permission denied" log run
    rm own/t.csv
    sed 2d there/t.csv >own/t.csv
    joins_table t.csv
    stderr_has "differs from the run's"
}

@test "a program is the joiner's own command, with its own folder and environment" {
    mkdir elsewhere
    invite run -n 2 --env PRIVATE=1 --chdir elsewhere -- sh -c 'touch ran'
    expect 2 join invitation
    stderr_has "name it"
    # shellcheck disable=SC2016 # for the shell of the worker
    expect 0 join invitation -n 2 -- sh -c 'env >env.$EBSP_RANK; exec ./client'
    stdout_has "result"
    completes
    grep -q result log
    [ -s env.0 ]
    [ -s env.1 ]
    run ! grep PRIVATE env.0
    [ -z "$(find . -name ran)" ]
}

# bats test_tags=slow
@test "the programs of joiners work with parameter servers" {
    expect 0 run -r local -n 2 -- ./client
    invite run -n 2 --servers 2 -- ./client
    expect 0 join invitation -n 2 -- ./client
    completes
    agree run local
}

# bats test_tags=slow
@test "a joiner with another script, or whose program keeps failing, is sent away" {
    echo 'exec ./client' >train.sh
    invite run -n 1 --max-restarts 1 -- sh train.sh
    mkdir other
    echo 'exit 0' >other/train.sh
    run -3 env -C other "$EBSP" join ../invitation -- sh train.sh
    stdout_has "another one than the coordinator's"
    expect 1 join invitation -- sh -c 'echo no such module >&2; exit 1'
    stderr_has "no such module"
    stderr_has "failed 2 times"
    joiner a invitation -- sh train.sh
    completes a
}

# bats test_tags=sanitized,extra
@test "programs in lockstep go on when all joiners were gone" {
    local shares=$EBSP_BUILDDIR/tests/tools/shares
    script_times 0+0.01
    hold 20
    invite run -n 2 -p balance --set checkpoint_every=0.1 -- "$shares"
    joiner a invitation -n 2 -- "$shares"
    wait_for run/events.jsonl '"event":"checkpoint"'
    held 0 1
    kill "${joiner_pid[a]}"
    wait_for log 'waiting for a joiner'
    hold 30
    joiner b invitation -n 2 -- "$shares"
    within 40 has_events 4 '"event":"hello"'
    release
    ends_with 0
    joiner_ends b 0
    expect 0 chaos --check run
    grep -q '"event":"recover"' run/events.jsonl
    { "$shares" && grep '^line ' log; } |
        awk '{ d = $2 - last; last = $2 } END { exit !(NR == 2 && d * d < 1e-8) }'
}

@test "a joiner has a worker for each of its own groups of GPUs" {
    invite run -n 2 --gpu-groups all -- ./client
    # shellcheck disable=SC2016 # for the shell of the worker
    CUDA_VISIBLE_DEVICES=4,5,6 expect 0 join invitation --gpu-groups 0+1,2 -- \
        sh -c 'echo "$CUDA_VISIBLE_DEVICES" >>gpus; exec ./client'
    completes
    [ "$(sort gpus | xargs)" = "4,5 6" ]
}

# bats test_tags=extra
@test "mpirun starts joiners, and each gets a GPU of its own" {
    requires command -v mpirun
    invite run -n 4 -- ./client
    # The invitation is mounted as Kubernetes mounts a Secret.
    mkdir -p secret/..data
    install -m 644 invitation secret/..data/
    ln -s ..data/invitation secret/
    # shellcheck disable=SC2016 # for the shell of the worker
    CUDA_VISIBLE_DEVICES=4,5,6,7 run mpirun --allow-run-as-root --oversubscribe \
        -n 4 "$EBSP" join secret/invitation -- sh -c \
        'echo "$CUDA_VISIBLE_DEVICES$OMPI_COMM_WORLD_SIZE" >>gpus; exec ./client'
    [ "$status" -eq 0 ]
    completes
    [ "$(sort gpus | xargs)" = "4 5 6 7" ]
}

# bats test_tags=slow
@test "a crowd of strangers keeps no joiner out, and the run goes on" {
    held_job
    invite train j.json -n 1 --hosts local
    port=$(cut -d' ' -f3 invitation | cut -d: -f2)
    "$EBSP_BUILDDIR/tests/tools/strangers" noise "$port" 20 7
    bg crowd "$EBSP_BUILDDIR/tests/tools/strangers" flood "$port" 200
    crowd=$!
    wait_for crowd there
    joiner a invitation
    works joiner1
    kill "$crowd"
    completes a
    run ! grep '"event":"lost"' run/events.jsonl
}

@test "no part of a pasted invitation is left for the shell" {
    requires command -v python3
    cat >paste.py <<'END'
import os, pty, subprocess, sys
master, terminal = pty.openpty()
os.write(master, b"Hi,\n\n> ebsp-invitation 1 127.0.0.1:1 1\n> " + b"7" * 30
         + b"\n> " + b"7" * 34 + b".\nBye\n" + b"7" * 64)
status = subprocess.call([sys.argv[1], "join", "-", "--patience=0"], stdin=terminal)
os.write(master, b"\n")
print(status, os.read(terminal, 999))
END
    [ "$(python3 paste.py "$EBSP")" = "5 b'\\n'" ]
}

# bats test_tags=extra
@test "a joiner that is ended shows no complaint of its program" {
    local program=(sh -c "trap 'echo complaint >&2' TERM; \"\$0\" 100000"
        "$EBSP_BUILDDIR/tests/tools/shares")
    invite run -n 1 -p balance --pace 20 -- "${program[@]}"
    joiner a invitation -- "${program[@]}"
    works joiner1
    kill "${joiner_pid[a]}"
    joiner_ends a 143
    run ! grep complaint a.log
    wait_for log 'waits without a limit for a joiner'
    expect 0 ctl run stop --wait
}

@test "the exit status of a joiner says whether trying again makes sense" {
    blobs_job j.json
    invite train j.json
    sed 's/ [0-9a-f]*$/ '"$(printf '%064d' 0)"/ invitation >foreign
    expect 6 join foreign --patience 0
    stderr_has "for another run"
    expect 6 join foreign --patience 1
    [ "$(grep -c 'does not accept the invitation: is it for another' <<<"$stderr")" = 1 ]
    [[ $stderr != *'next try'* ]]
    expect 2 join invitation -- true
    expect 2 join "$(cat invitation)"
    [[ $stderr != *"$(cut -d' ' -f5 invitation)"* ]]
    expect 3 join j.json
    expect 5 join absent
    expect 0 ctl run stop --wait
    expect 5 join invitation --patience 0.5
    [ "$(grep -c 'next try' <<<"$stderr")" -ge 1 ]
}

@test "what does not go with --invite is refused before the start" {
    blobs_job j.json
    expect 2 run --ddp --invite invitation -- ./client
    stderr_has "process group"
    expect 2 train j.json --invite invitation --insecure
    expect 2 train j.json --invite j.json
    stderr_has "is no invitation"
    expect 2 train j.json --advertise example.org:4711
    expect 2 train j.json --invite invitation --advertise example.org:0
    expect 0 train j.json --invite invitation --listen 127.0.0.1 -n 3 --hosts local --dry-run
    stdout_has "joiners     2 of the workers"
    [ ! -e invitation ]
    [ ! -e runs ]
}
