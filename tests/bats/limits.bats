#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# The largest models that a run takes, and the refusal of larger ones.
# shellcheck disable=SC2154 # variables of the helpers
load ebsp
load python

vast=$EBSP_BUILDDIR/tests/tools/vast

# sums_are_right TENSORS NUMBERS [OPTION...]
sums_are_right() {
    rm -rf run
    bg log ebsp run -r run -n 2 -p balance "${@:3}" -- "$vast" "$1" "$2"
    wait_for run/log 'the sums of rank 0 are right' 60
    wait_for run/log 'the sums of rank 1 are right'
    (($(awk '/^VmHWM/ { print $2 }' "/proc/$!/status") < 4000000))
    kill -KILL $!
    finish $!
}

@test "sums are right behind a tensor of 16 billion numbers, and past 8192 tensors" {
    sums_are_right 9000 16000000000
}

# bats test_tags=extra
@test "16 billion numbers also pass connections and a codec" {
    sums_are_right 20 16000000000 --transport tcp
    sums_are_right 20 16000000000 --transport tcp --set compress=int4
}

# bats test_tags=slow
@test "the most tensors with the longest names fit into packets and frames" {
    sums_are_right 131072 1 --transport tcp
    sums_are_right 131072 1 --servers 1
}

@test "a model beyond a limit is refused with a remedy" {
    expect 1 run -n 1 -p balance -- "$vast" 131073 1
    stderr_has '131073 tensors, expected 1 to 131072: freeze some'
    expect 1 run -n 1 -p balance -- "$vast" 2 18000000000
    stderr_has 'numbers to exchange: freeze a part'
}

# bats test_tags=slow
@test "100000 tensors are checked, saved, resumed and loaded, also if dealt" {
    cat >many.py <<'END'
import sys, numpy as np, ebsp
w = np.zeros((100_000, 2), "f")
model = {f"{i:0100}": x for i, x in enumerate(w)}
if sys.argv[1] == "load":
    ebsp.load(model, sys.argv[2])
    sys.exit(not (w == 2).all())
batches = ebsp.join(model, 8, batch=8)
for epoch in range(ebsp.epoch(), int(sys.argv[1])):
    for rows in batches:
        w += 1
        ebsp.step()
END
    expect 0 check -n 2 -p balance -- "$python" many.py 9
    for policy in auto bsp; do
        expect 0 run -r "$policy" -n 1 -p "$policy" -- "$python" many.py 1
        expect 0 run --resume "$policy" -- "$python" many.py 2
        "$python" many.py load "$policy"
    done
}
