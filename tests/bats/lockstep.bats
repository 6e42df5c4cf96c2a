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

# The gradients of worker 1 leave over a connection, during the backward pass.
# bats test_tags=extra
@test "two optimizers, accumulation, clipping, schedules and an average" {
    equals_alone 3 optimizers --net 1:delay=1
}

# bats test_tags=slow
@test "a GAN with a gradient penalty, and a peek at the data" {
    equals_alone 4 gan
}

# bats test_tags=extra
@test "a mean over tokens; sparse, frozen, unused and checkpointed layers" {
    equals_alone 2 tokens
}

# bats test_tags=extra
@test "gradients keep the graph that create_graph has given them" {
    equals_alone 2 curved
}

# bats test_tags=extra
@test "a parameter that the script has shrunk is not broadcast into the sum" {
    needs torch
    cat >train.py <<'EOF'
import torch, ebsp.torch as ebsp
model = torch.nn.ParameterList([torch.ones(3)])
ebsp.join(model, None)
model[0].data = torch.ones(1)
(model[0] * ebsp.share(torch.ones(4, 1))).mean().backward()
EOF
    run_ebsp run -r run -n 2 -p balance --on-worker-loss abort -- "$python" train.py
    [ "$status" -ne 0 ]
    stderr_has 'a tensor of the shape [3] has become [1]'
}

# bats test_tags=extra
@test "a summed loss in a loop that reads ahead" {
    equals_alone 2 ahead
}

# bats test_tags=extra
@test "a loop without a loader" {
    equals_alone 2 unloaded
}

# bats test_tags=slow
@test "generated data, and a script without an optimizer" {
    equals_alone 2 stream
}

# bats test_tags=slow
@test "a sampler without end, and L-BFGS" {
    equals_alone 2 endless
}

# bats test_tags=extra
@test "running statistics, and parameters in bfloat16" {
    equals_alone 2 statistics
}

# bats test_tags=sanitized,extra
@test "NumPy arrays, with gradients and with movements" {
    local restless=$EBSP_BUILDDIR/tests/tools/restless.so
    passes 3 "lockstep_arrays.py momentum" -p "$restless"
    passes 2 "lockstep_arrays.py moved" -p "$restless"
    passes 2 "lockstep_arrays.py peeked" -p "$restless"
    passes 2 "lockstep_arrays.py unshared" -p balance
}

@test "a step of NumPy without ebsp.combine may follow one with it" {
    local restless=$EBSP_BUILDDIR/tests/tools/restless.so
    passes 2 "lockstep_arrays.py mixed" -p "$restless"
    passes 2 "lockstep_arrays.py skipped" -p "$restless"
}

# all_equal_alone WORKERS: every case, and one with a limit for the last worker.
all_equal_alone() {
    local name
    for name in optimizers gan tokens ahead unloaded stream endless \
        statistics scaled stopped stored; do
        equals_alone "$1" "$name"
    done
    equals_alone "$1" gan --max-batch "$(($1 - 1)):$(($1 > 1 ? 3 : 16))"
    for name in momentum moved; do
        passes "$1" "lockstep_arrays.py $name" \
            -p "$EBSP_BUILDDIR/tests/tools/restless.so"
    done
}

# bats test_tags=slow
@test "all cases with 1 worker" {
    all_equal_alone 1
}

# bats test_tags=slow
@test "all cases with 2 workers" {
    all_equal_alone 2
}

# bats test_tags=slow
@test "all cases with 3 workers" {
    all_equal_alone 3
}

# bats test_tags=slow
@test "all cases with 4 workers" {
    all_equal_alone 4
}

# bats test_tags=extra
@test "balance itself, with one worker and with a slow one" {
    needs torch
    passes 1 "lockstep.py unloaded" -p balance
    passes 2 "lockstep.py gan" -p balance --pace 5 --slow 1:3
}

# bats test_tags=extra
@test "habits that would train another model get a warning" {
    needs torch
    passes 2 lockstep_habits.py -p balance
    stderr_has "an optimizer that has not joined the run"
    stderr_has "ReduceLROnPlateau decides otherwise"
    stderr_has "an epoch had no step of a joined optimizer: that is fine if it only measures"
    stderr_has "in place of itertools.cycle"
    stderr_has "has created another for its parameters"
    [ "$(grep -o 'py:.* counts an epoch' run/log)" = \
        "py:32: len(loader.dataset) counts an epoch" ]
    [ "$(grep -o 'py:.* the same file' run/log)" = \
        "py:39: several workers write the same file" ]
}

# bats test_tags=extra
@test "a file that an installed tool writes in all workers gets a warning" {
    needs torch
    mkdir site-packages
    cp "$programs/lockstep_habits.py" site-packages/tool.py
    PYTHONPATH=$PWD/site-packages:$programs:$PYTHONPATH \
        expect 0 run -r run -n 2 -p balance -- "$python" -m tool
    stderr_has "an installed tool writes the same file in several workers"
    [[ $stderr != *"put this line under"* ]]
}

# bats test_tags=slow
@test "torch.compile of the newest PyTorch" {
    need_newest_python
    equals_alone 2 stopped
}
