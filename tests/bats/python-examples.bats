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

# fits_line EXAMPLE COMPILER...
fits_line() {
    "${@:2}" ${EBSP_SANITIZE:+"$EBSP_SANITIZE"} -Wall -Werror \
        -I"$EBSP_SRCDIR/include" -o linear "$examples/$1" \
        -L"$EBSP_BUILDDIR" -Wl,-rpath,"$EBSP_BUILDDIR" -lebsp
    [ "$(./linear)" = 'y = 3.00 x -1.00' ]
    expect 0 run -r run -n 2 -- ./linear
    stdout_has 'y = 3.00 x -1.00'
}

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
