#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# The lead's script gets true outputs and labels in the passes that it skips.
# shellcheck disable=SC2154,SC2034 # variables of the loaded files
load ebsp
load python
load jobs
load loops

loops=loop_metrics.py
verdict="no difference found"

@test "training metrics are those of the script alone, also if they steer the rate" {
    script_shares 1:1
    shares 2 accuracy collected in_module nested at_steps only_loss
    [[ $stderr != *warning* && $output != *"split calls had"* ]]
}

# bats test_tags=extra
@test "so are other counts and terms, with three workers, torchmetrics and torch.compile" {
    shares 3 accuracy in_tensor in_attributes by_hand labels tokens penalty augmented \
        plain_values of_library compiled
}

# bats test_tags=extra
@test "outputs that are too large to travel make the workers split calls" {
    alone large
    expect 0 run -r run -n 2 -p "$restless" "${command[@]}"
    equals_alone
    stdout_has "split calls had"
}

# bats test_tags=extra
@test "with --mini-batches whole the lead computes such outputs itself" {
    alone large
    script_shares 1:1
    expect 0 run -r run -n 2 -p "$restless" --mini-batches whole "${command[@]}"
    equals_alone
    [ "$(samples_of 1)" -gt 0 ]
}

# bats test_tags=extra
@test "a metric that the first passes do not show makes the run go back" {
    script_shares 1:1
    alone rare >lines
    expect 0 run -r run -n 2 -p "$restless" "${command[@]}"
    stderr_has "split calls, because the script has used a cached value"
    diff <(grep ^score lines) <(grep ^score <<<"$output")
    equals_alone
    stdout_has "result: $verdict"
}

# bats test_tags=extra
@test "a worker that enters later sends its outputs, too" {
    replaces accuracy
}
