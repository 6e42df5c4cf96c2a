#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# Scripts in lockstep learn what they learn alone, however they are cut.
load ebsp
load python

# equals_alone WORKERS CASE OPTION...: with other shares in every round.
equals_alone() {
    needs torch
    passes "$1" "lockstep.py $2" -p "$EBSP_BUILDDIR/tests/tools/restless.so" \
        "${@:3}"
}

@test "two optimizers, accumulation, clipping, schedules and an average" {
    equals_alone 3 optimizers
}

@test "gradients that leave during the backward pass, over a connection" {
    equals_alone 2 optimizers --net all:delay=1
}

@test "a GAN with a gradient penalty, and a peek at the data" {
    equals_alone 4 gan
}

@test "a mean over tokens; sparse, frozen, unused and checkpointed layers" {
    equals_alone 2 tokens
}

@test "a summed loss in a loop that reads ahead" {
    equals_alone 2 ahead
}

@test "a loop without a loader" {
    equals_alone 2 unloaded
}

@test "generated data, and a script without an optimizer" {
    equals_alone 2 stream
}

@test "a sampler without end, and L-BFGS" {
    equals_alone 2 endless
}

@test "running statistics, and parameters in bfloat16" {
    equals_alone 2 statistics
}

@test "balance itself, with one worker and with a slow one" {
    needs torch
    passes 1 "lockstep.py unloaded" -p balance
    passes 2 "lockstep.py gan" -p balance --pace 5 --slow 1:3
}

@test "habits that would train another model get a warning" {
    needs torch
    passes 2 lockstep_habits.py -p balance
    stderr_has "an optimizer that ebsp.join was not given"
    stderr_has "ReduceLROnPlateau decides otherwise"
    stderr_has "an epoch had no step of a joined optimizer"
    stderr_has "in place of itertools.cycle"
}

@test "the newest PyTorch" {
    need_newest_python
    equals_alone 2 optimizers --net 1:delay=1
}
