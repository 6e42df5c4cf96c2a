#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# ebsp check makes a short run of an unchanged script, and says what it gains.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

# tries STATUS OPTION... -- COMMAND...: and nothing is left of the trial.
tries() {
    need_newest_python
    unset PYTHONPATH EBSP_LIBRARY
    mkdir -p tmp
    echo old >old
    TMPDIR=$PWD/tmp expect "$1" check -n 2 "${@:2}"
    [ "$(cat old)" = old ]
    [ -z "$(find log saved runs out-*/* tmp/ebsp-trial-* -type f 2>/dev/null)" ]
}

# gains TIMES: the last trial has printed this figure, which follows from the stated times.
gains() { stdout_has "the trial has helped: $1 times as fast as worker 0 alone"; }

# bats test_tags=torches
@test "a loop is ended after its first steps, with the way and the gain" {
    script_times 0+2 0+2
    need_newest_python
    tries 0 -- "$python" "$programs/tried.py" 100 64 1
    stdout_has "in a trial of 32 steps the workers have shared the rows of calls"
    gains 2.00
    stdout_has "result: as the script alone"
    [[ $stderr != *"the last lines"* && $output != *proof* ]]
}

# Alone a mini-batch takes 40 + 128 ms, and half of it takes 40 + 64 ms.
# bats test_tags=extra
@test "equal workers get the true gain in each way of sharing" {
    script_times 40+2 40+2
    need_newest_python
    tries 0 -- "$python" "$programs/tried.py" 100 64 1
    gains 1.62
    tries 0 -- "$python" "$programs/tried.py" 100 64 2
    stdout_has "the mini-batches of each step"
    gains 1.62
    tries 0 -- "$python" "$programs/tried_trainer.py" 1
    stdout_has "the samples of each mini-batch"
    gains 1.62
    tries 0 -- "$python" "$programs/tried_trainer.py" 2
    stdout_has "the mini-batches of each step"
    gains 1.62
}

# bats test_tags=extra
@test "so do unequal ones" {
    need_newest_python
    script_times 0+2 0+4
    tries 0 -- "$python" "$programs/tried.py" 100 63 1
    gains 1.50
    # The shares stay equal, and take 104 and 108 ms.
    script_times 40+2 44+2
    tries 0 -- "$python" "$programs/tried_trainer.py" 1
    gains 1.56
    # Each computes one of two mini-batches, in 128 and 160 ms.
    script_times 0+2 0+2.5
    tries 0 -- "$python" "$programs/tried.py" 100 64 2
    gains 1.60
}

# bats test_tags=extra
@test "a lead without room for a whole mini-batch is not timed alone" {
    script_times 0+2 0+2
    need_newest_python
    tries 0 --max-batch 0:48 --json -- "$python" "$programs/tried_trainer.py" 1
    jq_true '.trial | .gain.at_most and all(.per_worker[]; .samples == 32 * 32)' <<<"$output"
}

# bats test_tags=extra
@test "it hears why nothing can be shared" {
    script_times 1+0 1.5+0 # which also hold for the pass of a worker without samples
    need_newest_python
    tries 0 -- "$python" "$programs/tried.py" 100 1 1
    stdout_has "the trial has not helped"
    stdout_has "too few samples to divide: let the program accumulate"
}

# bats test_tags=extra
@test "a trial ends with the first epoch, and its failure is an error" {
    need_newest_python
    tries 0 -p balance --json -- "$python" "$programs/tried.py" 16 2 4
    jq_true '.trial.updates == 4 and .proof == null' <<<"$output"
    [[ $stderr != *"the last lines"* ]]
    tries 3 -- "$python" "$programs/tried.py" 1 2 1
    stdout_has "a run has failed"
    stderr_has AssertionError
}

# bats test_tags=extra
@test "trainers are tried, too" {
    need_newest_python
    tries 0 -- "$python" "$programs/unchanged.py" hugging_face
    stdout_has "have shared the mini-batches of each step"
    tries 0 -- "$python" "$programs/unchanged.py" lightning lightning
    stdout_has "in a trial of"
}
