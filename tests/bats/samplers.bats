#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Samplers of the script's own, which only the lead runs.  When a new lead
# doubts one is in tests/pytest/test_samplers.py.
# shellcheck disable=SC2154 # setup sets $python and $programs; run sets $stderr
load ebsp
load python

DOUBT="because the lead worker has missed draws of its sampler"

# is_undoubted: the run doubts only what it doubts in every resumed loop.
is_undoubted() {
    grep -x "result: not checked, because the lead's script has missed steps of the run" <<<"$output"
}

trains_alone() {
    needs torch
    rm -rf run
    "$python" "$programs/samplers.py" "$@"
    mv weight alone
}

# resumes KIND OPTION...: a run is stopped in its second epoch.
resumes() {
    trains_alone "$@"
    expect 0 run -r run -n 1 -p balance -- "$python" "$programs/samplers.py" "$@" --stop "$EBSP"
    [ -d run/checkpoint-000000000011 ]
    expect 0 run --resume run
}

# extends KIND OPTION...: a run of two epochs gets two more.
extends() {
    trains_alone "$@"
    expect 0 run -r run -n 1 -p balance -- "$python" "$programs/samplers.py" "$@" --epochs 2
    expect 0 run --resume run -- "$python" "$programs/samplers.py" "$@"
}

# bats test_tags=extra
@test "an extended run that calls set_epoch trains no epoch twice" {
    extends told
    have_same_weight weight alone
    is_undoubted
}

# bats test_tags=extra
@test "an extension behind an unfinished epoch is doubted" {
    extends list --leave 5
    stdout_has "because the extended run has left out the rest of an unfinished epoch"
}

@test "a sampler in keep= goes on exactly after a resume" {
    resumes lazy --keep
    have_same_weight weight alone
}

# bats test_tags=extra
@test "keep= also restores a count, a global, and what the loop has changed in a sampler" {
    for kind in curriculum global weighted shuffled; do
        resumes $kind --keep
        have_same_weight weight alone
    done
}

# bats test_tags=extra
@test "a resume doubts a sampler whose past shows late, but not a list that stays as it is" {
    for kind in curriculum shuffled; do
        resumes $kind
        stdout_has "$DOUBT"
    done
    resumes list
    is_undoubted
    have_same_weight weight alone
}

# bats test_tags=extra
@test "a sampler of accelerate can be kept, and is doubted unless it is prepared" {
    need_newest_python
    resumes seedable --keep
    stdout_has "$DOUBT"
    have_same_weight weight alone
    resumes seedable --prepare
    is_undoubted
    have_same_weight weight alone
    resumes seedable --prepare --leave 7 # accelerate counts none of these epochs
    have_same_weight weight alone
    resumes seedable --prepare --leave 8 # nor these, which seem complete
    [[ $output != *"$DOUBT"* ]]
    have_same_weight weight alone
    rm -r run
    expect 0 run -r run -n 1 -p balance -- "$python" "$programs/samplers.py" seedable --prepare --leave 8
    have_same_weight weight alone
}

# bats test_tags=extra
@test "a script that evaluates on its prepared loader resumes exactly, but its extension is doubted" {
    need_newest_python
    resumes seedable --prepare --evaluate
    [[ $output != *"$DOUBT"* ]]
    have_same_weight weight alone
    extends seedable --prepare --evaluate
    stdout_has "$DOUBT"
    extends seedable --prepare
    [[ $output != *"$DOUBT"* ]]
    have_same_weight weight alone
}

# bats test_tags=extra
@test "the successor of a lead goes on with the count of its prepared loader" {
    need_newest_python
    trains_alone seedable --prepare --evaluate
    expect 0 run -r run -n 2 -p "$EBSP_BUILDDIR/tests/tools/restless.so:rest=12,who=0" \
        -- "$python" "$programs/samplers.py" seedable --prepare --evaluate
    stderr_has "takes over the lead"
    have_same_weight weight alone
}

# bats test_tags=extra
@test "a lead hands over only in the first epoch of the script's own sampler" {
    for rest in 2:1 12:0; do
        trains_alone curriculum
        expect 0 run -r run -n 2 -p "$EBSP_BUILDDIR/tests/tools/restless.so:rest=${rest%:*},who=0" \
            -- "$python" "$programs/samplers.py" curriculum
        [ "$(grep -c "takes over the lead" <<<"$stderr")" -eq "${rest#*:}" ]
        have_same_weight weight alone
        run ! grep "$DOUBT" run/log
    done
}
