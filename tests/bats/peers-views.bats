#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# What the readers of events show of decentralized runs.
load ebsp
load jobs
load peers-events

# columns_of TABLE FIELDS: of csv/, on one line.
columns_of() { tail -n +2 "csv/$1.csv" | cut -d, -f"$2" | paste -sd' '; }

@test "CSV: edges in effect, staleness by mixes, own models apart" {
    made_up_run
    expect 0 report run --text --csv csv
    stdout_has "own models at the end: 60.00% (30.00 to 90.00)"
    stdout_has "took out of mixes: 1"
    [ "$(columns_of edges 2-)" = "1,1,0,1 2,0,1,0.5 2,1,0,0.5 3,2,1,1 5,0,1,0.125 5,1,0,0.2" ]
    [ "$(columns_of staleness 2-)" = "0,4 1,1" ]
    [ "$(columns_of evaluations 5)" = 0.8 ]
    [ "$(columns_of own_evaluations 2,6)" = "0,0.9 1,0.3" ]
    [ "$(columns_of updates 4)" = "20 20 20 20 60 60" ]
    [ "$(columns_of runs 8,15,24)" = 60,0.8,500 ] # samples, best, bytes
    [ -z "$(columns_of supersteps 2)" ]
}

@test "top: no own model is the best, and undone samples do not count" {
    made_up_run
    expect 0 top run --once
    stdout_has "60 of 60 samples"
    stdout_has "best 80.00%"
    stdout_has "own 60.00%, distance 0.2500, cut edges 1"
    stdout_has "staleness 0.20 on average, 1 at most"
}

@test "trace: a mix is a span of each member that is left" {
    made_up_run
    expect 0 trace run
    json_true run/trace.json '.traceEvents |
        map(select(.name == "mix" and .dur == 5e5).args.id) ==
            [1, 1, 2, 2, 3, 3, 4, 4, 5, 5] and
        map(select(.name == "accuracy").args.value) == [0.8] and
        map(select(.name == "consensus distance").args.value) == [0.25] and
        all(.name != "barrier")'
}

@test "report: distance, own models, and the graph of any number of workers" {
    requires command -v gnuplot
    made_up_run
    expect 0 report run -o -
    [ -z "$stderr" ]
    stdout_has ">Consensus distance</title>"
    stdout_has ">Accuracy of own and merged models</title>"
    stdout_has "Full colour: 1.7 models. Edges that broken links took out of mixes: 1.</p>"
    made_up_run 'select(.id == 6) += {edges: [[200, 0, 1]], flowed: [0]}'
    expect 0 report run -o -
    stdout_has "Full colour: 3.325 models. 4 ranks are drawn as one."
}

@test "a malformed mix is refused with its line" {
    for change in 'edges: [[0, -1, 1]]' 'edges: [[0, 1, -3]]' 'edges: []' \
        'flowed: [-1]' 'without: [70000]' 'blank: 1' 'cut: [[0]]' 'cut: [[0, 2]]'; do
        made_up_run "select(.id == 2) += {$change}"
        expect 3 report run --text
        stderr_has "events.jsonl:16:"
    done
}

@test "the events of a real run add up to its summary" {
    blobs_job j.json '.workers = 3 | .eval_workers = 3'
    expect 0 train j.json -q -r run -p adpsgd --pace 2 --slow 0:4 \
        --transport tcp --tensorboard
    grep -qa train/consensus_distance run/tensorboard/*
    grep -qa test/own_accuracy run/tensorboard/*
    expect 0 report run --text --csv csv
    stdout_has "consensus distance at the end: "
    told=$(columns_of staleness 2- && columns_of runs 8,10,24)
    rm run/summary.json
    expect 0 report run --text --csv csv
    [ "$(columns_of staleness 2- && columns_of runs 8,10,24)" = "$told" ]
}

has_own_accuracy() {
    curl -sf --max-time 10 "$(sed -n 's/^metrics: //p' log)" >answer &&
        grep -q '^ebsp_own_accuracy ' answer
}

@test "a run serves the metrics of both sections of the page" {
    requires command -v curl
    blobs_job j.json '.epochs = 1000000 | .eval_workers = 2'
    bg log ebsp train j.json -r run -p gossip --pace 5 --metrics-port 0
    pid=$!
    wait_for log '^metrics: '
    within 30 has_own_accuracy
    diff <(sed -n 's/^# TYPE \([a-z_]*\) .*/\1/p' answer | sort) \
        <(grep -oP 'C<\Kebsp_\w+' "$EBSP_SRCDIR/man/ebsp-train.1.pod" |
            grep -vx ebsp_superstep_seconds | sort -u)
    expect 0 ctl run stop --wait
    finish "$pid"
}

@test "the plan of a decentralized run has no push and pull" {
    blobs_job j.json
    expect 0 train j.json --dry-run -p gossip
    stdout_has "B per whole model that a worker takes from another"
    [[ $output != *" push + "* ]]
    expect 0 train j.json --dry-run -p bsp
    stdout_has " push + "
}

@test "report: says what bytes and updates of a decentralized run are" {
    made_up_run
    expect 0 report run -o -
    stdout_has "updates are mixes"
    stdout_has "not models in shared memory"
    expect 0 train run/job.json -q -r central -p bsp
    expect 0 report central -o -
    [[ $output != *"updates are mixes"* ]]
}
