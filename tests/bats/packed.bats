#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Runs that are long enough to pack their events: "Long runs" of ebsp-run(5).
load ebsp
load jobs

setup() {
    ebsp_setup
    requires command -v jq
    blobs_job j.json '.workers = 2 | .epochs = 1000000 | .eval_every = 0'
    export EBSP_TEST_PACK=30000
}

# until_packed ARG...: trains until events.pack has grown and counts.
until_packed() {
    local before
    before=$(grep -s '"packed"' run/events.jsonl) || true
    bg log ebsp train "$@" --pace 2
    within 40 is_packed_beyond "$before"
    ebsp ctl run stop
    finish $!
    [ "$status" -eq 0 ]
}
is_packed_beyond() { grep -s '"packed"' run/events.jsonl | grep -qvxF "$1"; }

@test "a run that has packed its events resumes, and all commands read it as if it had not" {
    local command
    until_packed j.json -r run
    until_packed --resume run
    mkdir plain
    cp -r run plain
    rm plain/run/{events.pack,stats.json}
    ebsp trace --events run >plain/run/events.jsonl
    jq_true -s 'map(select(.event == "run")) | length == 2' plain/run/events.jsonl
    [ -s run/stats.json ]
    grep -q 'only the latest events' log
    for command in "top --once" "trace -o -" "replay --json" "chaos --check" \
        "simulate --json -p bsp --trace"; do
        # shellcheck disable=SC2086 # the words of the command
        ebsp $command run >packed.txt
        # shellcheck disable=SC2086
        env -C plain "$EBSP" $command run >plain.txt
        diff <(grep -v seconds packed.txt) <(grep -v seconds plain.txt)
    done
    expect 0 report run

    # top needs none of the events that its sums cover, and the sums are a cache.
    ebsp top --once run >shown
    mv run/events.pack away
    ebsp top --once run | diff shown -
    mv away run/events.pack
    echo '{"offset": 5}' >run/stats.json
    ebsp top --once run | diff shown -
}

# bats test_tags=slow
@test "after 10000 updates a push has rounded measures, and a policy that weighs them replays" {
    blobs_job j.json '.epochs = 43 | .batch = 1 | .eval_every = 0 | .optimizer.lr = 0.001'
    EBSP_TEST_PACK=4000000 expect 0 train j.json -r run -p kasync:k=2,norm=0.8
    replays_exactly run
    ebsp trace --events run | grep '"event":"push"' >pushes
    head -n 20 pushes | grep -qE '"norm":[0-9.]{12}'
    run ! grep -E '"base":1[0-9]{4},.*("(loss|norm)":[0.]*[1-9][0-9.]{5}|"compute":[0-9.]*[1-9][0-9]{0,2},)' pushes
    grep -q '"base":10100,' pushes
}
