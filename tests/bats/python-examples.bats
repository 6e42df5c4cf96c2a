#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# Each program of examples/ learns, alone and with two workers.
load ebsp
load python

examples=$EBSP_SRCDIR/examples

# learns EXAMPLE NAME CONDITION: holds for the last number that it prints alone,
# and for NAME in the summary of a run.
learns() {
    "$python" "$examples/$1" >alone
    awk 'END { print $NF }' alone >last
    json_true last ". $3"
    expect 0 run -r run -n 2 --on-worker-loss abort -- "$python" "$examples/$1"
    json_true run/summary.json ".$2 | numbers | . $3"
}

# as_alone EXAMPLE: with unequal shares it prints what it prints alone, and
# the package gives no warning.
as_alone() {
    "$python" "$examples/$1" >alone
    [ -s alone ]
    expect 0 run -q -r run -n 2 -p balance --max-batch 1:10 \
        --on-worker-loss abort -- "$python" "$examples/$1"
    diff alone <(echo "$output")
    json_true run/summary.json '.verdict.result != "different"'
    run grep 'warning program:' run/log
    [ -z "$output" ]
}

# fits_line EXAMPLE COMPILER...
fits_line() {
    "${@:2}" ${EBSP_SANITIZE:+"$EBSP_SANITIZE"} -Wall -Werror \
        -I"$EBSP_SRCDIR/include" -o linear "$examples/$1" \
        -L"$EBSP_BUILDDIR" -Wl,-rpath,"$EBSP_BUILDDIR" -lebsp
    [ "$(./linear)" = 'y = 3.00 x -1.00' ]
    expect 0 run -r run -n 2 -- ./linear
    stdout_has 'y = 3.00 x -1.00'
}

# bats test_tags=slow
@test "the example of sum and mean" {
    needs torch
    as_alone features/totals.py
}

# bats test_tags=slow
@test "the example of windows, and that of load" {
    needs torch
    as_alone features/windows.py
    [ "$("$python" "$examples/features/load.py" run)" = "$(sed -n '$s/.*: //p' alone)" ]
}

# bats test_tags=slow
@test "the example of no_sync" {
    needs torch
    as_alone features/no_sync.py
}

# bats test_tags=slow
@test "the example of a best model" {
    needs torch
    as_alone features/best_model.py
    [ -s best.pt ]
}

# bats test_tags=slow
@test "the example of keep" {
    needs torch
    as_alone features/early_stop.py
}

# bats test_tags=slow
@test "the example of two optimizers" {
    needs torch
    as_alone features/two_optimizers.py
}

# bats test_tags=slow
@test "the example of share" {
    needs torch
    as_alone features/no_loader.py
}

# bats test_tags=slow
@test "the example of a summed loss" {
    needs torch
    as_alone features/summed_loss.py
}

# bats test_tags=slow
@test "the example of weigh" {
    needs torch
    as_alone features/weigh.py
}

# bats test_tags=slow
@test "the example of gather" {
    needs torch
    as_alone features/gather.py
}

# bats test_tags=slow
@test "the example of unit" {
    needs torch
    as_alone features/groups.py
}

# bats test_tags=extra
@test "the example of combine" {
    as_alone features/combine.py
}

# bats test_tags=extra
@test "the example of rank and workers" {
    expect 0 run -n 2 -p bsp -- "$python" "$examples/features/own_data.py"
    stdout_has 'weights [1. 2. 3.]'
}

# bats test_tags=extra
@test "the example of main_process_first" {
    expect 0 run -r run -n 2 -p balance -- "$python" "$examples/features/cache.py"
    stdout_has 'weights [1. 2. 3.]'
    [ "$(grep -c 'rank=. preparing the data' run/log)" -eq 1 ]
}

@test "each function of the package has an example, and each feature a test here" {
    local name
    sed -n '/^__all__/,/]/p' "$EBSP_SRCDIR"/python/ebsp/{.,torch}/__init__.py |
        grep -oP '"\K[a-z_]+(?=")' | sort -u >functions
    grep -x join functions
    while IFS= read -r name; do
        grep -rqF --include='*.py' "ebsp.$name(" "$examples" ||
            { echo "no example calls $name" && return 1; }
    done <functions
    for name in "$examples"/features/*.py; do
        grep -qF "features/${name##*/}" "$BATS_TEST_FILENAME"
    done
}

# bats test_tags=slow
@test "the unchanged Trainer" {
    need_newest_python
    "$python" "$examples/trainer.py" >alone
    rm -r counter
    expect 0 run -r run -n 2 -p balance -- "$python" "$examples/trainer.py"
    diff <(grep -o "'loss': [^,]*" alone) <(grep -o "'loss': [^,]*" <<<"$output")
    stdout_has "'loss': "
    [ -s counter/model.safetensors ]
}

# bats test_tags=slow
@test "the script for torchrun" {
    needs torch
    expect 0 run --ddp -n 2 -p balance -- "$python" "$examples/torchrun.py"
    sed -n 's/^loss //p' <<<"$output" >last
    json_true last '. < 0.5' # guessing: 1.39
}

# bats test_tags=extra
@test "the image classifier" {
    needs torch
    learns classifier.py test_accuracy '> 0.9' # guessing: 0.17
    [ -s classifier.pt ]
}

# bats test_tags=slow
@test "the transformer" {
    needs torch
    learns transformer.py test_loss '< 1.5' # guessing: 3.1
}

# bats test_tags=extra
@test "softmax regression with NumPy" {
    learns softmax.py test_accuracy '> 0.95'
}

# bats test_tags=slow
@test "Lightning" {
    need_newest_python
    learns with_lightning.py test_accuracy '> 0.9'
    each_batch_once 3 63
}

# bats test_tags=slow
@test "the Trainer of Hugging Face" {
    need_newest_python
    learns with_hf_trainer.py test_loss '< 1' # guessing: 3.5
    each_batch_once 3 32
}

@test "the linear model in C" {
    # shellcheck disable=SC2086 # CC may hold flags
    fits_line linear.c ${CC:-cc} -Wextra
    each_batch_once 10 64
}

@test "the linear model in Fortran" {
    requires gfortran --version
    fits_line linear.f90 gfortran -std=f2008
    each_batch_once 10 32
}

# bats test_tags=extra
@test "the example of ebsp-python(7)" {
    sed -n '/^=head1 NUMPY/,/^=head1/s/^    //p' \
        "$EBSP_SRCDIR/man/ebsp-python.7.pod" >page.py
    [ "$("$python" page.py)" = '[1. 2. 3.]' ]
    expect 0 run -n 2 -- "$python" page.py
    stdout_has '[1. 2. 3.]'
}

@test "the example of ebsp-client(3)" {
    sed -n '/^=head1 EXAMPLE/,/^=head1/s/^    //p' \
        "$EBSP_SRCDIR/man/ebsp-client.3.pod" >page.c
    ${CC:-cc} ${EBSP_SANITIZE:+"$EBSP_SANITIZE"} -Wall -Werror \
        -I"$EBSP_SRCDIR/include" -o page page.c \
        -L"$EBSP_BUILDDIR" -Wl,-rpath,"$EBSP_BUILDDIR" -lebsp
    expect 0 run -n 2 -- ./page
    stdout_has '7.00'
}
