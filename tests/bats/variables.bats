#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# What a script in lockstep holds in its own variables: state that the run does not
# keep, and the data behind ebsp.share.
# shellcheck disable=SC2154 # setup sets $python and $programs; run sets $stderr
load ebsp
load python

# resumes SCRIPT HABIT...: it is stopped in the middle of its third epoch.
resumes() {
    hold 10
    bg log ebsp run -r run -n 1 -p balance -- "$python" "$programs/$1" 4 "${@:2}"
    held 0
    expect 0 ctl run stop
    finish "${pids[-1]}"
    release
    expect 0 run --resume run
}

@test "a resumed script is told which average and which count it lacks" {
    resumes variables.py average count
    stdout_has "result: not checked, because the lead's script has missed changes of \"average\""
    stderr_has 'old values of "count": '
}

@test "a kept average, a running loss and a time draw no warning" {
    resumes variables.py average keep
    json_true run/summary.json '.verdict | .result == "same" and .reasons == []'
}

# bats test_tags=extra
@test "the state of an object that serves a library's layer is missed" {
    need_newest_python
    resumes adalora.py
    stdout_has "not checked, because the lead's script has missed changes of \"RankAllocator\""
}

# bats test_tags=extra
@test "a finished run that is extended knows the variables of its function" {
    expect 0 run -r run -n 1 -p balance -- "$python" "$programs/variables.py" 3 count
    expect 0 run --resume run -- "$python" "$programs/variables.py" 4 count
    json_true run/summary.json '.verdict | .result == "same" and
        .reasons == ["missed changes of \"count\""]'
}

# bats test_tags=extra
@test "a newcomer lacks the average, and says so again as the lead" {
    expect 0 run -r run -n 2 -p "$EBSP_BUILDDIR/tests/tools/restless.so" \
        --on-worker-loss replace -- "$python" "$programs/variables.py" 1000000 average dies
    stderr_has 'old values of "average": '
    stderr_has "the lead's script has missed changes of \"average\""
}

@test "a function keeps what locals() has given it, and is watched like any other" {
    cat >settings.py <<'END'
import json, os, numpy as np, ebsp
def train(rate=0.1, epochs=3):
    settings = locals()
    x, w = np.random.RandomState(0).randn(32, 3), np.arange(3.0)
    batches = ebsp.join({"w": w}, len(x), batch=8)
    for epoch in range(epochs):
        for rows in batches:
            gradient = x[rows].mean(0)
            ebsp.combine({"w": gradient})
            w -= rate * gradient
            ebsp.step()
        assert json.dumps(settings) == '{"rate": 0.1, "epochs": 3}'
    os.system("echo once >>behind")
train()
END
    expect 0 run -r run -n 2 -p balance --on-worker-loss abort -- "$python" settings.py
    [ "$(<behind)" = once ]
}

@test "a script without a loader may shuffle its numbers, but not its data" {
    cat >shuffle.py <<'END'
import sys, numpy as np, ebsp
x, order, seen, w = np.random.randn(24, 3), np.arange(24), np.zeros(24), np.ones(3)
ebsp.join({"w": w})
for epoch in range(2):
    for rows in order.reshape(3, 8):
        rows = ebsp.share(rows)
        w -= x[rows].mean(0)
        seen[rows] += 1
        ebsp.step()
    np.random.shuffle(globals()[sys.argv[1]])
END
    expect 0 run -n 2 -p balance -- "$python" shuffle.py x
    stdout_has 'the workers have different values in "x"'
    expect 0 run -n 2 -p balance -- "$python" shuffle.py order
    [[ $output != *'different values'* ]]
}

@test "a count that begins after iter() is named, or confirmed if no for hides another" {
    cat >count.py <<'END'
import sys, numpy as np, ebsp
w = np.ones(3)
batches = iter(ebsp.join({"w": w}, 800, batch=8))
step = 0 if "zero" in sys.argv else ebsp.steps()
while step < 16:
    if "for" in sys.argv:
        for _ in batches:
            break
    else:
        next(batches)
    w += 1
    ebsp.step()
    step += 1
END
    hold 7
    bg log ebsp run -r zero -n 1 -p balance -- "$python" count.py
    held 0
    expect 0 ctl zero stop
    finish "${pids[-1]}"
    release
    cp -r zero steps
    cp -r zero hidden
    expect 0 run --resume zero -- "$python" count.py zero
    stderr_has 'old values of "step"'
    stderr_has 'begin a count of steps at'
    json_true zero/summary.json '.verdict | .result == "not_checked" and .beyond_check'
    expect 0 run --resume steps
    json_true steps/summary.json '.verdict.result == "same"'
    expect 0 run --resume hidden -- "$python" count.py for
    stdout_has 'has entered an epoch in its middle'
}
