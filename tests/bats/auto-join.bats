#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# In lockstep a trainer joins although its script has no line for ebsp.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

# alone CASE...: the reference.  From here on Python has no package ebsp.
alone() {
    need_newest_python
    unset EBSP_LIBRARY
    export PYTHONPATH=$programs
    "$python" -m unchanged "$@"
}

# equals_alone COMMAND...
equals_alone() {
    rm -rf run passed-*
    expect 0 run -r run -n 2 -p balance --max-batch 1:2 \
        --mini-batches cut --on-worker-loss abort -- "$@"
    have_passed 2
}

@test "the hook runs the user's sitecustomize, and loads nothing unasked" {
    mkdir own
    echo 'mark = 7' >own/sitecustomize.py
    PYTHONPATH=$PWD/own expect 3 run -r run -n 1 -p balance -- "$python" -c '
import os, sitecustomize, sys
print(sitecustomize.mark, os.environ["EBSP_HOOK"],
      [x for x in sys.modules if "ebsp" in x])'
    stdout_has "7 auto []"
    stderr_has "Hugging Face Trainer, Lightning, Fabric or accelerate"
}

@test "--no-auto-join and other policies leave Python as it is" {
    local options
    for options in "-p balance --no-auto-join" "-p asp"; do
        rm -rf run
        # shellcheck disable=SC2086,SC2016 # several words; for the inner shell
        PYTHONPATH=/own expect 3 run -r run -n 1 $options -- \
            sh -c 'echo "<$PYTHONPATH$EBSP_HOOK>"'
        stdout_has "</own>"
    done
}

# bats test_tags=slow
@test "a subclass of the Trainer joins behind python3 -m" {
    alone hugging_face
    equals_alone "$python" -m unchanged hugging_face
}

# bats test_tags=slow
@test "Lightning joins under both names, and takes the line under the old one" {
    alone lightning lightning
    equals_alone "$python" -m unchanged lightning lightning
    equals_alone "$python" -m unchanged lightning pytorch_lightning
    WITH_LINE=1 PYTHONPATH=$programs:$EBSP_SRCDIR/python \
        EBSP_LIBRARY=$EBSP_BUILDDIR/libebsp.so.1 \
        equals_alone "$python" -m unchanged lightning pytorch_lightning
}

# bats test_tags=slow
@test "Fabric joins, and only the lead saves" {
    alone fabric
    equals_alone "$python" -m unchanged fabric
    [ "$(echo saved-[01])" = saved-0 ]
}

# bats test_tags=slow
@test "accelerate joins behind its launcher" {
    alone accelerate
    equals_alone "$python" -m accelerate.commands.launch --num_processes 1 \
        "$programs/unchanged.py" accelerate
}
