#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Cross entropies with class weights or ignored labels, in lockstep.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

train() {
    needs torch
    expect 0 run -n 2 -p balance --max-batch "1:${most:-2}" \
        --max-restarts 0 -- "$python" "$programs/divisors.py" "$@"
}

@test "each cross entropy gets the divisor of the whole mini-batch" {
    train
    [[ $output != *'result: different'* ]]
    most=1 train
}

# bats test_tags=slow
@test "ebsp adds nothing where the script weighs its passes" {
    train weighs
}

# bats test_tags=slow
@test "a checkpoint computes a cross entropy again as it did the first time" {
    train checkpoint
}
