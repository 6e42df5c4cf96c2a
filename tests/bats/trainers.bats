#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# In lockstep the trainers learn, log and save what they do alone.
load ebsp
load python

# equals_alone CASE: with two workers, and other shares in every round.
equals_alone() {
    need_newest_python
    passes 2 "trainers.py $1" -p "$EBSP_BUILDDIR/tests/tools/restless.so"
}

@test "the Hugging Face Trainer with LoRA, accumulation and padding" {
    equals_alone hugging_face
}

# bats test_tags=slow
@test "the Hugging Face Trainer goes on from its own checkpoint" {
    equals_alone hugging_face_resumed
}

@test "accelerate with accumulation and a schedule" {
    equals_alone accelerate
}

@test "Lightning with accumulation, clipping, a schedule and validation" {
    equals_alone lightning
}

# bats test_tags=slow
@test "a trainer goes on without a lost worker, and refuses its replacement" {
    need_newest_python
    expect 0 run -r run -n 2 -p balance -- \
        "$python" "$programs/trainers.py" lose_worker
    have_passed 1
    [ -e refused ]
}
