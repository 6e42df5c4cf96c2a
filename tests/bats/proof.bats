#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# ebsp check -p balance compares whole and cut mini-batches of a script.
# shellcheck disable=SC2154,SC2030,SC2031 # variables of the loaded files
load ebsp
load python

# finds STATUS CAUSE PROGRAM ARG...: and the script saves nothing.  $way is the
# argument of --mini-batches.
finds() {
    expect "$1" check -n 1 -p balance --json ${way:+--mini-batches "$way"} -- \
        "$python" "$programs/$3" "${@:4}"
    [ "$(jq -r .proof.cause <<<"$output")" = "$2" ]
    [ "$(jq .exit_status <<<"$output")" = "$1" ]
    [ ! -e saved ]
}

@test "a clean script is announced, proven and ended; only under balance" {
    expect 0 check -n 1 -- "$python" "$programs/proof_arrays.py" sum
    [[ $output != *proof* ]]
    expect 0 check -n 1 -p balance -- "$python" "$programs/proof_arrays.py" clean
    stderr_has 'running the first steps of'
    stdout_has 'differ by at most'
    [ ! -e saved ]
}

# bats test_tags=extra
@test "each cause of a difference is named, with what mends it" {
    finds 3 summed_loss proof_arrays.py sum
    stdout_has 'reduction=\"sum\"'
    finds 0 null proof_arrays.py sum sum
    finds 3 mean_loss proof_arrays.py clean sum
    finds 3 coupled_samples proof_arrays.py coupled
    stdout_has '-p bsp'
    finds 3 coupled_samples proof_arrays.py trims
    finds 3 carried_state proof_arrays.py state
    finds 3 own_samples proof_arrays.py own
    stdout_has ebsp.share
    finds 3 failed proof_arrays.py fixed
    stderr_has 'cannot reshape'
}

# bats test_tags=extra
@test "a program that could not be ended is not run, and one that hangs is ended" {
    programs=$PWD
    echo 'open("saved", "w")' >plain.py
    finds 0 not_compared plain.py
    echo 'import ebsp' >idle.py
    finds 3 failed idle.py
    stdout_has 'without calling ebsp.join'
    echo 'import ebsp, signal; signal.pause()' >hang.py
    expect 3 check -n 1 -p balance --join-limit 0.2 -- "$python" hang.py
    stdout_has --join-limit
}

@test "PyTorch: dropout, noise and batch statistics are held, and a mean over tokens is found" {
    needs torch
    finds 0 null proof.py held
    stdout_has 'BatchNorm was held still, and a run gives it the whole'
    finds 3 token_mean proof.py tokens
    stdout_has ebsp.weigh
}

# bats test_tags=slow
@test "PyTorch: ignored labels pass, because a run corrects their divisor" {
    needs torch
    finds 0 null proof.py labels
}

# bats test_tags=slow
@test "a script for torchrun is tested and ended, also behind a command" {
    needs torch
    unset PYTHONPATH EBSP_LIBRARY
    local check=(check -n 1 -p balance --json --ddp --)
    expect 0 "${check[@]}" "$python" "$programs/ranks.py" labels
    jq_true '.proof.verdict == "ok"' <<<"$output"
    printf '#!%s\nimport runpy\nrunpy.run_path("%s")\n' \
        "$(command -v "$python")" "$programs/ranks.py" >tool
    chmod +x tool
    expect 3 "${check[@]}" ./tool coupled
    jq_true '.proof.advice | test("^use -p bsp")' <<<"$output"
    [ ! -e saved ]
}

# bats test_tags=slow
@test "an unchanged script that no trainer joins is ended at its first pass" {
    needs torch
    programs=$PWD
    echo 'import torch; torch.ones(1, requires_grad=True).backward()
open("saved", "w")' >loop.py
    finds 0 not_compared loop.py
    stdout_has 'give --mini-batches cut'
    way='cut' finds 0 not_compared loop.py
    stdout_has 'ebsp.join(model, opt, loader)'
}

# bats test_tags=slow
@test "unchanged tools are tested, and get advice that works for them" {
    need_newest_python
    unset PYTHONPATH EBSP_LIBRARY
    way='cut' finds 0 null unchanged.py fabric
    # This loss adds two means with different divisors, so no weights fit.
    way='cut' finds 0 coupled_samples unchanged.py counts
    stdout_has 'which may make up for that'
    export COUPLED=1
    way='cut' finds 3 coupled_samples unchanged.py accelerate
    stdout_has '--mini-batches split'
    finds 3 coupled_samples unchanged.py hugging_face
    stdout_has gradient_accumulation_steps
    [[ $output != *bsp\"* ]]
    WITH_DDP=1 expect 3 check -n 1 -p balance --ddp -- \
        "$python" "$programs/unchanged.py" lightning lightning
    stdout_has 'use -p bsp'
}

# bats test_tags=extra
@test "PyTorch: a loop may read ahead without a loader, and noise is only a warning" {
    needs torch
    finds 0 null proof.py ahead
    finds 0 noise proof.py noise
}
