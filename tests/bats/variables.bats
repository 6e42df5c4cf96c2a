#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# What a script in lockstep holds in its own variables, which the run does not keep.
# shellcheck disable=SC2154,SC2016 # variables of the loaded files; backticks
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

MISSED="the lead's script has missed steps of the run"

@test "a resumed loop is not checked, and is told of keep=" {
    resumes variables.py
    stdout_has "result: not checked, because $MISSED"
    stderr_has 'keep=[...]'
    json_true run/summary.json '.verdict.beyond_check'
}

# bats test_tags=extra
@test "a finished run that is extended has missed steps, too" {
    expect 0 run -r run -n 1 -p balance -- "$python" "$programs/variables.py" 3
    json_true run/summary.json '.verdict | .result == "same" and .reasons == []'
    expect 0 run --resume run -- "$python" "$programs/variables.py" 4
    stdout_has "result: not checked, because $MISSED"
}

# bats test_tags=extra
@test "a newcomer is doubted when it becomes the lead" {
    expect 0 run -r run -n 2 -p "$EBSP_BUILDDIR/tests/tools/restless.so" \
        --on-worker-loss replace -- "$python" "$programs/variables.py" 1000000 dies
    stderr_has "$MISSED"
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
    # An older Python cannot trace this function without changing its settings.
    "$python" -c 'import sys; sys.exit(sys.version_info >= (3, 11))' || [ "$(<behind)" = once ]
}

# bats test_tags=extra
@test "a loop that enters an epoch in its middle, and leaves it early, has to ask for its position" {
    cat >count.py <<'END'
import sys, numpy as np, ebsp
w = np.ones(3)
batches = iter(ebsp.join({"w": w}, 800, batch=8))
for _ in range(ebsp.position() if "asks" in sys.argv else 0, 16):
    next(batches)
    w += 1
    ebsp.step()
END
    hold 7
    bg log ebsp run -r zero -n 1 -p balance -- "$python" count.py
    held 0
    expect 0 ctl zero stop
    finish "${pids[-1]}"
    release
    cp -r zero asks
    expect 0 run --resume zero
    stdout_has 'has entered an epoch in its middle'
    stderr_has 'enumerate(loader, ebsp.position())'
    expect 0 run --resume asks -- "$python" count.py asks
    json_true asks/summary.json '.samples == 128 and
        (.verdict.reasons | all(test("middle") | not))'
}
