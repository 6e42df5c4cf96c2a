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

# bats test_tags=torches
@test "a loop is ended after its first steps, with the way and the gain" {
    script_times 0+2 0+4
    need_newest_python
    tries 0 -- "$python" "$programs/tried.py" 100 64 1
    stdout_has "in a trial of 24 steps the workers have shared the rows of calls"
    stdout_has "the trial has helped: 1."
    stdout_has "result: as the script alone"
    [[ $stderr != *"the last lines"* && $output != *proof* ]]
}

# bats test_tags=extra
@test "it hears why nothing can be shared" {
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
