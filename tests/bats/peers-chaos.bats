#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# ebsp chaos and decentralized runs.
load ebsp
load jobs
load peers-events

# fails JQ-FILTER TEXT: the audit of the doctored run.
fails() {
    made_up_run "$1"
    expect 1 chaos --check run
    stderr_has "$2"
}

@test "the audit follows work that flows, is overwritten and is undone" {
    made_up_run
    expect 0 chaos --check run
    stdout_has "3 mini-batches, each sample of 1 epoch exactly once"
    stdout_has "kept by 3 mixes, 1 of them hit; moved by 1 that were hit"
}

@test "the audit finds samples that are lost or used twice" {
    fails 'del(.undone)' "20 samples are in no model any more, but 0 go back"
    fails 'select(.t == 9).undone = 20' "0 samples are in no model any more"
    fails 'select(.id != 6)' "60 samples are in no model any more"
    fails 'select(.t == 25) += {event: "snapshot"}' "lacks the work since update 0"
    fails 'del(.replaced)' "worker 2 loses its model"
    fails 'select(.id == 3).rate = 0.5' "worker 2 keeps its work"
    fails 'select(.id == 4).flowed = [0, 1]' "worker 0 gives nothing"
    fails 'del(.cut)' "worker 0 gives its model"
    fails 'del(.without)' "worker 2 has no model"
    fails 'select(.t == 11).keep = 1' "keeps a model that it does not have"
    fails 'select(.keep).first = 0' "applied in update"
    fails '., select(.t == 24)' "added twice"
    fails 'select(.version == 5).samples = 20' "but 40 were added"
}

@test "the audit finds a mean that moves against the promise" {
    fails 'select(.id == 3).mean = 1' "worker 1 counts 2 times"
    fails 'select(.id == 2).edges = [[-2, 0, 0.6], [-2, 1, 0.4]]' \
        "worker 0 counts 1.2 times"
    fails 'select(.id == 2).edges[][2] = 0.4' "a row adds up to 0.8"
}

@test "--replay finds mixes that are not what their events say" {
    blobs_job j.json '.epochs = 1'
    expect 0 train j.json -q -r run -p gossip
    sed -i 's/"id":3,/&"rate":0.5,/' run/events.jsonl
    expect 0 chaos --check run
    expect 1 chaos --check run --replay
    stderr_has "the parameters differ"
}

# survives ARG...: a run goes through the schedule, and passes the checks.
survives() {
    disturb_endless --replay j.json --pace 20 "$@"
    [ "$(grep -cE '^ok +(faults|samples|replay) ' log)" -eq 3 ]
}

@test "workers are hit in the middle of mixes" {
    blobs_job j.json '.epochs = 1000000 | .workers = 4'
    printf 'worker:%s\n' '0 mixing 3 kill' '1 mixing 10 cut' '2 mixing 20 kill' \
        '3 mixing 30 stop 100ms' >schedule
    for how in gossip:topology=complete/tcp adpsgd/auto; do
        survives -p "${how%/*}" --transport "${how#*/}"
        grep -qE '^ok +mean ' log
        grep -qE '"without":\[[012]' run/events.jsonl
    done
}

# bats test_tags=extra
@test "connections between workers break, and no worker is lost" {
    blobs_job j.json '.epochs = 1000000 | .workers = 4'
    printf 'worker:%s sever\n' '0 mixing 3' '1 mixing 8' '2 mixing 13' '3 mixing 18' >schedule
    for policy in gossip:topology=complete adpsgd local:via=worker,share=0.25,steps=2; do
        survives -p "$policy" --on-worker-loss abort
        grep -qE '^(ok .* moved by 0|skipped mean) ' log
        grep -q '"cut":' run/events.jsonl
    done
}

@test "sever needs links between workers" {
    blobs_job j.json
    echo 'worker held sever' >schedule
    expect 3 chaos --schedule schedule -r run j.json
    stderr_has "the state mixing"
    echo 'worker mixing sever' >schedule
    expect 1 chaos --schedule schedule -r run j.json
    expect 1 chaos --schedule schedule -r alone j.json -p gossip:share=0 --pace 5
    expect 0 chaos --mtbf 0.01 --actions sever -r random j.json
    stdout_has "sever needs a decentralized policy"
}
