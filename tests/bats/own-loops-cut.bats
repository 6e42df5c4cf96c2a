#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# An unchanged loop joins at its loader, which then cuts its mini-batches.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python
load join

restless=$EBSP_BUILDDIR/tests/tools/restless.so

# trains 'KIND BATCH [EPOCHS]' OPTION...
trains() {
    need_newest_python
    rm -rf run
    # shellcheck disable=SC2086 # several words
    expect 0 run -r run -n 2 --on-worker-loss abort "${@:2}" -- \
        "$python" "$programs/cut_loop.py" $1
}

# tells VALUE POLICY: there is one worker, because the first to end takes the others with it.
tells() {
    rm -rf run
    expect 3 run -r run -n 1 -p "$2" -- printenv EBSP_LOCAL_STEPS
    grep -qx "$1" <<<"$output"
}

@test "a StatefulDataLoader keeps a limit, and the verdict does not acquit its loop" {
    need_newest_python
    "$python" "$programs/cut_loop.py" stateful 8
    trains 'stateful 8' --max-batch 1:2
    stdout_has 'as alone: True'
    json_true run/summary.json '[.per_worker[].samples] == [72, 24]'
    is_only_untested
    stdout_has 'to compare the gradients: ebsp check -n 2 -p balance --mini-batches cut'
    [[ $stderr != *warning* ]]
}

# bats test_tags=extra
@test "ebsp check tests the cut of a StatefulDataLoader" {
    need_newest_python
    expect 0 check -n 2 -p balance --mini-batches cut -- \
        "$python" "$programs/cut_loop.py" stateful 8
    stdout_has 'ok: local: proof'
}

@test "the workers know at their start whether the policy will order local steps" {
    tells 1 balance:steps=4
    tells 1 "$restless:steps=2"
    tells 0 balance
    tells 0 auto
    tells 0 local:steps=4
}

@test "a joiner knows that, too" {
    local command=("$python" -c 'import os, numpy, ebsp
open("told-" + os.environ["EBSP_LOCAL_STEPS"], "w").close()
for _ in ebsp.join({"w": numpy.zeros(3)}, 4, batch=2):
    ebsp.step()')
    invite run -n 1 -p balance:steps=2 -- "${command[@]}"
    joiner a invitation -- "${command[@]}"
    finish "$run"
    joiner_ends a 0
    [ -n "$(find . -name told-1)" ]
}

# bats test_tags=extra
@test "local steps cut a loop at its loader, also after a resume" {
    script_shares 1:1
    trains 'plain 4' -p "$restless:steps=2"
    stdout_has 'first size: 2'
    expect 0 run --resume run -- "$python" "$programs/cut_loop.py" plain 4 3
    stdout_has 'first size: 2'
}

# bats test_tags=extra
@test "a loop that has begun without local steps is resumed with them" {
    trains 'plain 4' -p "$restless"
    expect 0 run --resume run -p "$restless:steps=2" -- \
        "$python" "$programs/cut_loop.py" plain 4 3
    stdout_has 'first size: 4'
}

# bats test_tags=slow
@test "local steps leave the mini-batches whole if the loop may accumulate" {
    script_shares 1:1
    trains 'accelerate 4' -p "$restless:steps=2"
    stdout_has 'first size: 2'
    trains 'accumulating 4' -p "$restless:steps=2"
    stdout_has 'first size: 4'
    trains 'plain 3' -p "$restless:steps=2"
    stdout_has 'first size: 3'
    trains 'plain 4' -p "$restless:steps=2" --mini-batches split
    stdout_has 'first size: 4'
}
