#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Skipped passes, split calls and dealt steps on a new card beside an old one, on the stand-in.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

# use CASE CAPABILITIES [ACCUMULATED]: puts the command into $command.  The lead has the first card.
use() {
    need_standin
    script_shares 1:1
    export STANDIN_CAPABILITY=$2
    command=(-- "$python" "$programs/unlike_loops.py" out "$1" "${@:3}")
}

# both_compute OPTION...: no worker is lost or removed.
both_compute() {
    expect 0 run -r run -n 2 --on-worker-loss abort "$@" "${command[@]}"
    [[ $stderr != *removed* ]]
    json_true <(quick_jq -s . run/events.jsonl) \
        'map(select(.event == "push" and .samples > 0).rank) | unique == [0, 1]'
}

# shares CASE CAPABILITIES: the model and the logged losses are those of the old card
# alone, which leaves out a step after an overflow.
shares() {
    use "$@"
    STANDIN_CAPABILITY=7 "$python" "$programs/unlike_loops.py" alone "$1" "${@:3}"
    both_compute -p "$EBSP_BUILDDIR/tests/tools/restless.so"
    paste alone out | awk 'NF != 2 || !(($1 - $2) ^ 2 < 1e-4) { exit 1 }'
}

@test "skipped passes: only the second worker scales its losses, and overflows" {
    shares plain 8,7
    stdout_has "result: no difference found"
}

# bats test_tags=extra
@test "skipped passes: only the lead does, also with a fused optimizer" {
    shares plain 7,8
    stdout_has "result: no difference found"
    rm -r run
    shares fused 7,8
    stdout_has "result: no difference found"
}

# bats test_tags=extra
@test "skipped passes: accelerate holds its schedule back in both workers" {
    shares prepared 8,7
    stdout_has "result: no difference found"
}

# bats test_tags=extra
@test "skipped passes: a teacher may have another type, but no other weights" {
    use teacher 8,7
    both_compute -p "$EBSP_BUILDDIR/tests/tools/restless.so"
    stdout_has "not checked, because a Linear beside the trained model has other weights"
}

# bats test_tags=extra
@test "skipped passes: rounding removes no worker, although the first losses show none" {
    shares zeros 8,7
}

# bats test_tags=extra
@test "skipped passes: the verdict says that other dropout has hidden the losses" {
    use dropout 8,7
    both_compute -p "$EBSP_BUILDDIR/tests/tools/restless.so"
    stdout_has "not checked, because the workers' first losses could not be compared"
}

@test "split calls: the lead's noise and its overflow count, on a card with a scaler" {
    shares noise 7,8 1
    stdout_has "result: as the script alone"
}

# bats test_tags=extra
@test "split calls: only the second worker scales its losses" {
    use plain 8,7 1
    STANDIN_CAPABILITY=8 "$python" "$programs/unlike_loops.py" alone plain 1
    both_compute -p "$EBSP_BUILDDIR/tests/tools/restless.so"
    paste alone out | awk 'NF != 2 || !(($1 - $2) ^ 2 < 1e-3) { exit 1 }'
}

# bats test_tags=extra
@test "split calls: accelerate has its autocast inside of the call" {
    shares prepared 7,8 1
}

@test "dealt steps: a frozen layer has the type of its card" {
    use plain 8,7
    both_compute -p bsp
    each_batch_once 1 12
}

# bats test_tags=extra
@test "dealt steps: other frozen values are refused in another type, too" {
    use scaled_base 8,7
    run_ebsp run -n 2 -p elasticbsp "${command[@]}"
    [ "$status" -ne 0 ]
    stderr_has "its frozen tensors or its optimizer differ"
}
