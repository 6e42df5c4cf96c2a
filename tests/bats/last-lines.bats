#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# A script that gets the final state, or fails behind its loop.
# shellcheck disable=SC2154 # setup sets $python; run sets $stderr
load ebsp
load python

# script STEP EPOCH AFTER: writes train.py with these lines.  It gets its epochs.
script() {
    cat >train.py <<END
import os, sys, numpy as np, ebsp
def fail():
    if os.path.exists("fail"): raise OSError("disk full")
def main():
    w, log = np.zeros(2), []
    batches = ebsp.join({"w": w}, 32, batch=8, keep=[log])
    with open(os.devnull):
        for epoch in range(int(sys.argv[1])):
            log.append(epoch)
            for phase in "train", "test":
                for _ in batches if phase == "train" else ():
                    w += 1
                    ebsp.step()
                    $1
            $2
            w *= 0.5
            log.append(float(w[0]))
    $3
    print(w, log, file=open("result", "w"))
main()
END
}

trains() {
    rm -rf run result
    expect "$1" run -r run -n 1 -p balance "${@:2}" -- "$python" train.py 3
}

equals_alone() {
    mv result found
    "$python" train.py "$1"
    diff result found
    json_true run/summary.json '.verdict.reasons | all(test("repeated") | not)'
}

# bats test_tags=versions
@test "a failure behind the loop loses nothing, and skipped epochs change nothing" {
    script '' '' 'fail()'
    touch fail
    trains 8 --max-restarts 0
    stderr_has 'the last checkpoint is run/checkpoint-'
    json_true run/checkpoint-*/state.json '.samples == 96'
    rm fail
    expect 0 run --resume run
    equals_alone 3
    expect 0 run --resume run -- "$python" train.py 5
    equals_alone 5
}

# bats test_tags=extra
@test "what the last lines have changed is named when they run again" {
    script '' '' 'w *= 2; log.pop()'
    trains 0
    equals_alone 3
    expect 0 run --resume run
    stdout_has 'repeated or lost a change of the model and the list in keep='
}

# bats test_tags=extra
@test "a file from a skipped epoch is doubted, and so is a script under a debugger before Python 3.12" {
    script '' 'if ebsp.evaluates(): np.save("log", log)' ''
    trains 0
    expect 0 run --resume run
    stdout_has 'repeated or lost a change'
    script '' '' ''
    sed -i 's/^main()/sys.settrace(lambda *_: None); main()/' train.py
    trains 0
    expect 0 run --resume run
    if "$python" -c 'import sys; sys.monitoring'; then
        equals_alone 3
    else
        stdout_has 'repeated or lost a change'
    fi
}

# bats test_tags=extra
@test "a failure inside the loop leaves no final state" {
    touch fail
    for n in 1 2; do
        script 'fail()' '' ''
        trains 8 -n "$n" --max-restarts 0
        run ! ls run/checkpoint-*
        script '' 'fail()' ''
        trains 8 -n "$n" --max-restarts 0
        run ! ls run/checkpoint-*
    done
}

# bats test_tags=extra
@test "replacements run only the last lines in which all workers have failed" {
    script 'if ebsp.steps() == 12: break' '' \
        'ebsp.rank(); assert os.getenv("EBSP_RESTARTS") != "0"'
    for options in '-n 1' '-n 2' '-n 2 -p balance:steps=3'; do
        # shellcheck disable=SC2086 # several words
        trains 0 $options
        [[ $stderr != *'goes back'* ]]
        equals_alone 3
    done
}

# bats test_tags=extra
@test "a worker that rests until the end saves the right objects, or is doubted" {
    local policy=$EBSP_BUILDDIR/tests/tools/restless.so:rest=3,who=1
    script '' '' 'if ebsp.rank() < ebsp.workers() - 1: return'
    trains 0 -n 2 -p "$policy"
    stderr_has 'it rests'
    equals_alone 3
    script '' '' 'log.append(ebsp.rank())'
    trains 0 -n 2 -p "$policy"
    json_true run/summary.json '.verdict.reasons | any(test("repeated"))'
}

# bats test_tags=extra
@test "a script without a loader keeps its work, too" {
    cat >train.py <<'END'
import os, numpy as np, ebsp
w = np.zeros(2)
ebsp.join({"w": w})
for step in range(ebsp.steps(), 5):
    ebsp.share(8)
    w += 1
    ebsp.step()
assert os.getenv("EBSP_RESTARTS") != "0"
print(w, file=open("result", "w"))
END
    trains 0
    [[ $stderr != *'goes back'* ]]
    equals_alone 3
}

@test "ebsp holds neither an earlier training nor what the last lines delete" {
    cat >train.py <<'END'
import weakref, numpy as np, ebsp
loaders, models = [], []
def train():
    w, other = np.zeros(2), np.zeros(3)
    loaders.append(ebsp.join({"w": w}, 16, batch=8))
    assert all(x() is None for x in models)
    models.append(weakref.ref(w))
    for _ in loaders[-1]: ebsp.step()
    deleted = weakref.ref(other)
    del other
    assert len(list(loaders[0])) == 2 and deleted() is None
for _ in range(2): train()
END
    trains 0 --max-restarts 0
}
