#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Collectives over the shares of a mini-batch, groups, and shares that abstain.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

restless=$EBSP_BUILDDIR/tests/tools/restless.so

# bats test_tags=versions
@test "NumPy: gathered rows are in order, and groups stay whole" {
    passes 3 gathers_arrays.py -p "$restless"
}

@test "losses on gathered rows, SyncBatchNorm and shares that abstain" {
    needs torch
    passes 2 "gathers.py abstain contrast negatives norm abstain_on_rows tokens" \
        -p balance --max-batch 1:2
}

# bats test_tags=slow
@test "gathers with changing shares, stand-ins, groups and a summed loss" {
    needs torch
    passes 3 "gathers.py groups contrast negatives norm abstain tokens" -p "$restless"
    passes 2 "gathers.py total" -p balance --max-batch 1:3
}

# bats test_tags=slow
@test "a worker that is lost inside a gather does not hang the others" {
    needs torch
    local place
    for place in forward backward; do
        echo "$place" >die
        expect 0 run -r "$place" -n 2 -p balance --on-worker-loss drop -- \
            "$python" "$programs/gathers.py" contrast
        stderr_has "a worker was lost in a mini-batch whose rows are gathered"
    done
}
