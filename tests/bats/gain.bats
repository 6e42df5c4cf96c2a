#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# A run in lockstep says what it gained.  tests/unit/test_gain.c has the numbers.
# shellcheck disable=SC2154 # setup sets $python and $programs
load ebsp
load python

# train BATCH STEPS OPTION...
train() {
    rm -rf run
    expect 0 run -r run -p balance "${@:3}" -- \
        "$python" "$programs/gain.py" "$1" "$2"
}

@test "the last lines, top, the reports and the summary tell the same gain" {
    local said
    script_times 2+0 6+0
    train 1 6 -n 2
    [ "$(grep -c 'waiting [0-9]' <<<"$output")" -eq 1 ]
    said=$(grep -oP "^(the run has not helped: \K|of the workers' time).*" <<<"$output")
    [[ $said == *"passes that did not count"* ]]
    # A mini-batch of 1 cannot be cut, and each step takes the slow one's pass.
    json_true run/summary.json '.gain | .unused > 0 and
        all(.times, .waiting; . - 1 / 3 | fabs < 1e-3)'
    [[ $said == "$(printf %.2f "$(jq .gain.times run/summary.json)") times"* ]]
    expect 0 top --once run
    [[ $output == *"$said"* ]]
    expect 0 report --text run
    [[ $output == *"$said"* ]]
    expect 0 report -o run.html run
    grep -F "${said%%$'\n'*}" run.html
    expect 0 replay run

    train 1 6 -n 1
    [[ $output != *"as fast as"* ]]
    json_true run/summary.json 'has("gain") | not'
}

# first_line_is PATTERN: of the last lines; gain.py prints nothing.
first_line_is() {
    # shellcheck disable=SC2053 # it is a pattern
    [[ ${lines[0]} == $1 ]]
}

@test "the last lines say first whether the run has helped, and if not, why" {
    script_times 0+2 0+4
    train 64 20 -n 2
    first_line_is "the run has helped: 1.* times as fast as worker 0 alone (estimated)"
    [[ $output != *"has computed"* ]]

    train 1 6 -n 2
    first_line_is "the run has not helped: *"
    [[ ${lines[1]} == "worker 1 ("*") has computed no sample" ]]
    [[ ${lines[2]} == "a step has one mini-batch of 1 sample"*": accumulate"* ]]
    [ "$(jq -r .obstacle run/summary.json)" = "${lines[2]}" ]
}

# bats test_tags=extra
@test "they name the cause of a small share" {
    script_times 0+1 0+30
    train 256 40 -n 2 -p balance:leave_out=0
    [[ ${lines[1]} == "worker 1 ("*") has computed only "*"times as long as worker 0: give"* ]]
}

# bats test_tags=extra
@test "the last lines and the summary say which part of the computing was split" {
    cat >tell.py <<'END'
import sys, numpy, ebsp
for _ in ebsp.join({"w": numpy.zeros(3)}, 4, batch=2):
    ebsp.step()
for part in sys.argv[1:]:
    ebsp.tell(split_part=float(part))
END
    expect 0 run -r run -n 2 -p balance -- "$python" tell.py 0.97 1.5 -1 nan
    stdout_has "split calls had about 97% of the time"
    json_true run/summary.json '.split_part == 0.97'
    expect 0 run -r untold -n 2 -p balance -- "$python" tell.py 1.5
    [[ $output != *"split calls"* ]]
    json_true untold/summary.json 'has("split_part") | not'
}

# bats test_tags=extra
@test "scripted times do not make a worker without samples the fastest" {
    script_times 0+2 0+6
    train 1 6 -n 2
    stdout_has '1.00 times as fast as worker 0 alone'
}

# bats test_tags=extra
@test "waiting in a call of the script counts as waiting" {
    local waited
    real_times
    SECONDS_PER_RANK=0.05 train 1 5 -n 2
    waited=$(jq -s 'map(.waited // 0) | add' run/events.jsonl)
    json_true run/summary.json "$waited > 0 and .gain.waiting > 0 and
        .waiting_share * ([.per_worker[].present_seconds] | add) > $waited - 1e-4"
}

# bats test_tags=alone
@test "so does a wait for the lead between two epochs" {
    cat >first.py <<'END'
import time, numpy as np, ebsp
batches = ebsp.join({"w": np.zeros(3)}, 8, batch=2)
for epoch in range(3):
    for rows in batches:
        ebsp.combine({"w": np.ones(3)})
        ebsp.step()
    with ebsp.main_process_first():
        time.sleep(ebsp.evaluates() * (epoch == 1))
END
    real_times
    expect 0 run -r run -n 2 -p balance:leave_out=0 -- "$python" first.py
    json_true run/summary.json '.gain | .waiting > 0.3 and .exchange < 0.15'
}

# bats test_tags=alone
@test "the time of a link is the exchange of all workers, and no waiting" {
    real_times
    # A step computes for 0.2 s, and then its vector takes 0.2 s.
    passes 2 "sleeping.py 8" -p balance:leave_out=0 --net 1:rate=8mbit
    json_true run/summary.json '.gain | .exchange > 0.4 and .waiting < 0.1'
}

@test "the time of the join counts against the gain" {
    cat >joining.py <<'END'
import time, numpy, ebsp, ebsp._process
ebsp._process.begin_join()
time.sleep(6)
for _ in ebsp.join({"w": numpy.zeros(3)}, 12, batch=1):
    time.sleep(0.05)
    ebsp.combine({"w": numpy.ones(3)})
    ebsp.step()
END
    real_times
    expect 0 run -r run -n 2 -p balance -- "$python" joining.py
    json_true run/summary.json '.gain.times < 0.6'
}
