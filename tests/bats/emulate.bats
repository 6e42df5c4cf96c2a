#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Slow workers and slow links that a live run emulates.
# shellcheck disable=SC2016 # jq has variables of its own
load ebsp
load jobs

# factors RUN: what each iteration of each worker was multiplied by.
factors() {
    jq -r 'select(.event == "push") |
        "\(.rank) \(.iteration) \(.factor // 1)"' "$1/events.jsonl" |
        sort -u
}

# killed RANK N: kills the process of RANK after N iterations.
killed() {
    wait_for run/events.jsonl "\"event\":\"push\",\"rank\":$1,\"iteration\":$2,"
    kill -KILL "$(jq -s "[.[] | select(.event == \"hello\" and .rank == $1)][0].pid" \
        run/events.jsonl)"
}

# cut_off RUN RANK: closes its connection, as ebsp chaos requests it.
cut_off() {
    python3 - "$@" <<'EOF'
import socket, sys
s = socket.socket(socket.AF_UNIX)
s.connect(sys.argv[1] + "/ctl")
s.sendall(b'{"do": "cut", "rank": %d}\n' % int(sys.argv[2]))
assert b'true' in s.recv(4096)
EOF
}

# bats test_tags=heavy
@test "factors are recorded, and a restarted worker continues with them" {
    blobs_job j.json '.epochs = 2 | .emulate = {pace: 10, slow:
        "0:lognormal(1.5,0.4);1:trace(of-1)"}'
    echo 1 2.5 1.25 3 >of-1
    expect 0 train j.json -r first -q
    rm of-1
    json_true first/job.json '.emulate == {pace: 10, slow:
        "0:lognormal(1.5,0.4);1:steps(1,2.5,1.25,3)"}'
    [ "$(factors first | grep -c '^1 [26] 2.5$')" -eq 2 ]
    [ "$(factors first | grep '^0 ' | cut -d ' ' -f 3 | sort -u | wc -l)" -gt 15 ]
    hold 8
    bg log ebsp train first/job.json -r run -q --epochs 1000000
    pid=$!
    killed 0 5
    wait_for run/events.jsonl '"event":"ready","rank":0,"life":1'
    release
    wait_for run/events.jsonl '"event":"push","rank":0,"iteration":[2-9][0-9],'
    expect 0 ctl run stop --wait
    finish "$pid"
    [ "$status" -eq 0 ] || { cat log && return 1; }
    # its second life has iterations that the first run had, too
    jq_true -s 'map(select(.rank == 0)) | .[map(.life == 1) | index(true):] |
        map(select(.event == "push")) | (first.iteration | numbers) < 20' run/events.jsonl
    # other workers have some of the mini-batches; none has two factors
    [ -z "$(cat <(factors first) <(factors run) | sort -u |
        cut -d ' ' -f 1,2 | uniq -d)" ]
    # No push follows its order sooner than the pace times its factor. A worker
    # reports that as data and computing, unless it was preempted between two
    # readings of its clock, which is rare.
    jq_true -s 'map(select(.event == "release" or .event == "push")) |
        group_by([.rank, .iteration]) | map(select(length == 2) |
            (0.01 * (.[1].factor // 1)) as $due |
            {seen: ((.[1].t - .[0].t) / $due),
             reported: ((.[1].data + .[1].compute) / $due)}) |
        length > 0 and all(.seen >= 0.99) and
        (map(.reported) | sort | .[length / 10 | floor]) >= 0.99' \
        first/events.jsonl
}

# bats test_tags=heavy
@test "a link delays messages, and all settings can be changed during a run" {
    blobs_job j.json '.epochs = 1000000 | .eval_every = 0'
    bg log ebsp train j.json -r run -q -p asp --pace 5 --net 1:delay=20,rate=50mbit
    pid=$!
    wait_for run/events.jsonl '"event":"push","rank":1,"iteration":5,'
    expect 0 ctl run slow 0:4
    wait_for run/events.jsonl '"event":"push","rank":0,.*"factor":4'
    expect 0 ctl run net 'all:none'
    expect 0 ctl run pace 1
    # it restarts with the latest settings
    kill -KILL "$(jq -s '[.[] | select(.event == "hello" and .rank == 0)][0].pid' \
        run/events.jsonl)"
    wait_for run/events.jsonl '"event":"ready","rank":0,"life":1'
    expect 2 ctl run slow 99:2
    stderr_has "no worker 99"
    expect 2 ctl run slow 0:0.5
    stderr_has "from 1 to"
    expect 2 ctl run net 0:jitter=3
    expect 2 ctl run pace -- -1
    expect 0 ctl run stop --wait
    finish "$pid"
    [ "$status" -eq 0 ] || { cat log && return 1; }
    jq_true -s '(map(.event == "emulate") | index(true)) as $told |
        (map(select(.event == "push" and .rank == 1)) | .[1:5] |
            all(.push + .pull + .push_hidden + .pull_hidden >= 0.039)) and
        (.[:$told] | all(.factor == null)) and
        (map(select(.event == "emulate") | del(.t, .event)) ==
            [{slow: "0:4"}, {net: "all:none"}, {pace: "1"}]) and
        ([.[] | select(.event == "push" and .rank == 0)] | last.factor == 4)' \
        run/events.jsonl
    expect 0 replay run
    stdout_has "identical"
}

# bats test_tags=heavy
@test "a disconnected worker gets changed settings when it reconnects" {
    requires command -v python3
    blobs_job j.json '.epochs = 1000000 | .eval_every = 0'
    bg log ebsp train j.json -r run -q -p asp --pace 5
    pid=$!
    wait_for run/events.jsonl '"event":"push","rank":1,"iteration":5,'
    worker=$(jq -s '[.[] | select(.event == "hello" and .rank == 1)][0].pid' \
        run/events.jsonl)
    kill -STOP "$worker"
    cut_off run 1
    wait_for run/events.jsonl '"event":"leave","rank":1,'
    expect 0 ctl run slow 1:4
    kill -CONT "$worker"
    wait_for run/events.jsonl '"event":"push","rank":1,.*"factor":4'
    expect 0 ctl run stop --wait
    finish "$pid"
    [ "$status" -eq 0 ] || { cat log && return 1; }
}

# bats test_tags=heavy
@test "options are checked, and extend or replace those of the job" {
    blobs_job j.json '.emulate = {slow: "all:2", net: "0:delay=1"}'
    expect 2 train j.json --net 0
    stderr_has 'RANK:delay=MS,rate=MBIT,loss=PERCENT, got "0"'
    expect 2 train j.json --slow '0:lognormal(1)'
    stderr_has 'wrong number of arguments'
    expect 2 train j.json --slow 0:3,1:2
    stderr_has 'a semicolon before the next RANK'
    expect 2 train j.json --net 2:delay=1
    stderr_has '--net: no worker 2 among 2'
    expect 2 train j.json --slow '0:trace(nowhere)'
    stderr_has 'nowhere'
    expect 3 train j.json --set emulate.slow=0:0
    stderr_has 'emulate.slow'
    blobs_job k.json '.emulate = {slow: "1:uniform(2,1)"}'
    expect 3 train k.json
    stderr_has 'k.json:'
    stderr_has 'LOW <= HIGH'
    expect 0 train j.json -r run -q --epochs 1 --slow 0:1.5 --slow 1:3
    json_true run/job.json '.emulate == {slow: "0:1.5;1:3", net: "0:delay=1"} and
        .origin["emulate.slow"] == "--slow=0:1.5 --slow=1:3"'
}

# bats test_tags=extra
@test "traces are read no further when a job cannot hold them" {
    yes 1.23456789 | head -n 32000 >long
    blobs_job j.json '.workers = 60 | .emulate.slow =
        ([range(59) | "\(.):trace(long);"] | add) + "59:trace(nowhere)"'
    expect 3 train j.json --dry-run
    stderr_has 'emulate.slow: more than 16777216 bytes with the numbers of its traces'
}

@test "the fixed share of the pace stays for a smaller mini-batch" {
    blobs_job j.json '.epochs = 1'
    echo '{"name": "s", "workers": 4, "pace": 100, "fixed": 1}' >s.json
    expect 0 bench j.json -p balance:max=10 --scenario s.json --seeds 1 -o out -q
    # with the default, half the samples take 55 ms
    json_true out/bench.json '.cells[0] | .updates > 10 and
        .seconds >= 0.1 * .updates'
}
