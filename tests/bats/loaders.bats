#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# Subclasses of DataLoader, and the script's other loaders, in lockstep.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

# runs CASE: with other shares in every round.
runs() {
    needs torch
    passes 2 "loaders.py $1" -p "$EBSP_BUILDDIR/tests/tools/restless.so"
}

# bats test_tags=core,slow
@test "a loader that keeps its processes through all epochs" {
    runs endless
}

# bats test_tags=slow
@test "a loader that has begun its only iteration before it is joined" {
    runs early
}

# bats test_tags=slow
@test "a subclass that begins with its first mini-batch, and is persistent" {
    runs persistent
}

# bats test_tags=slow
@test "a subclass that loads in a thread" {
    runs threaded
}

# bats test_tags=extra
@test "loaders that are made from the joined one, and an unread iteration" {
    runs derived
    run ! grep "makes a backward pass" run/log
}

# bats test_tags=slow
@test "a loader that never asks its sampler is named" {
    needs torch
    passes 1 "loaders.py deaf" -p balance
}

# bats test_tags=slow
@test "a backward pass on a loader that is not joined is named" {
    local said="makes a backward pass on a loader that is not joined"
    runs unjoined_later
    stderr_has "$said"
    run ! ebsp run -r stopped -n 2 -p balance --max-restarts 0 -- \
        "$python" "$programs/loaders.py" unjoined
    [[ $output == *"the loop at loaders.py:"*"$said"* ]]
}

# collates CASE: with other shares in every round.
collates() {
    needs torch
    passes 2 "collators.py $1" -p "$EBSP_BUILDDIR/tests/tools/restless.so"
}

@test "padding and mixup in a collator give the model of the script alone" {
    collates mixed
}

# bats test_tags=extra
@test "so they do in a loader's processes, and in streams" {
    collates processes
    collates stream
    collates stream_process
}
