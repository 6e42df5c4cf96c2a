#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live,versions
# Ordinary Python beside a joined loop behaves as it does alone.  In each case the script
# reads a file in a thread, pickles builtins and freezes its heap.
# shellcheck disable=SC2154 # setup sets $python and $programs
load ebsp
load python

runs_alone() {
    needs torch
    need_newest_python
    rm -rf run
    seq -f %07g 0 199999 >numbers
    "$python" "$programs/ordinary.py" "$@"
    mv seen seen-alone
    mv weight weight-alone
}

# ends ARG...: a fault may keep `ebsp run` from ending.  It may also blame a failed
# assertion on the shares, and succeed with one worker.
ends() {
    bg log ebsp run "$@"
    finish "${pids[-1]}" || ! cat log || return
    cat log
    [ "$status" -eq 0 ]
    run -1 grep Traceback run/log
}

trains() {
    ends -r run -n 2 -p balance:leave_out=0 --on-worker-loss abort -- \
        "$python" "$programs/ordinary.py" "$@"
}

has_seen_the_same() {
    diff seen-alone seen
    have_same_weight weight weight-alone
    rm seen weight
}

behaves_as_alone() {
    runs_alone "$@"
    trains "$@"
    has_seen_the_same
}

@test "coverage.py sees the same lines, and persistent processes of a fork server end" {
    behaves_as_alone forkserver --persistent --coverage
}

# bats test_tags=extra
@test "a debugger stays in place, and sees the same lines" {
    behaves_as_alone fork --debugger
}

# bats test_tags=extra
@test "a loader may start its persistent processes in any other way" {
    behaves_as_alone fork --persistent
    behaves_as_alone spawn --persistent
}

# bats test_tags=extra
@test "a loader may start each epoch's processes by spawn or by a fork server" {
    behaves_as_alone spawn --epochs 2
    behaves_as_alone forkserver --epochs 2
}

# bats test_tags=extra
@test "a checkpoint has the scheduler of a frozen heap" {
    runs_alone fork
    trains fork --epochs 2
    ends --resume run -- "$python" "$programs/ordinary.py" fork
    has_seen_the_same
}
