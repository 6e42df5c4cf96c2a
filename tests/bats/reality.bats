#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# The simulator is held against reality: the same job with paced workers on
# this machine and in virtual time.  Each run is simulated twice.
#
# First with the time of every order as its coordinator saw it, from the
# release to the push: computing, transfers, and whatever other load did to
# them.  Nothing else takes time in a run, so the simulation must end with the
# same figures, however slow the machine was.
#
# Then with what is known before a run: the paces.  What paces do not have is
# measured: what a message takes, as a latency, and by how much iterations
# exceed their pace.  How these delays fall is not known.  Drawn for each worker
# alone, as an exponential tail, they make the others wait; shared by all at
# once they do not: a live run lies between the two.  Where plans hang on near
# ties the draw decides about a few per cent, so the mean over some seeds
# counts.  A run that other load has disturbed a lot says nothing about its
# paces, and fails.
#
# Only the last case makes live runs.  The others make the first comparison with the
# runs in tests/stored/reality.tar.xz.  When a policy comes to act differently, the
# last case records them again with EBSP_TEST_RECORD=/path/of/that/archive.
load ebsp
load jobs

SEEDS=10

# live POLICY EPOCHS: 4 workers, one 2.5 times slower, 24 mini-batches an epoch.
live() {
    blobs_job "$1.json" ".epochs = $2 | .eval_every = 0"
    expect 0 train "$1.json" -r "$1" -q -n 4 -p "$1" --pace 60 --slow 0:2.5
    runs+=("$1")
}

setup() {
    ebsp_setup
    requires command -v jq
}

# compare_as_seen POLICY: the run is in the folder of that name.
compare_as_seen() {
    policy=$1 run=./$1
    echo "$policy"
    each=$(jq '.samples / 80' "$run/summary.json")
    orders >orders.json
    as_seen >seen.jsonl
    simulated --trace seen.jsonl | mean >sim.json
    agrees 0.01 0.002
}

compare() {
    tar -xJf "$EBSP_SRCDIR/tests/stored/reality.tar.xz"
    compare_as_seen "$1"
}

# record ARCHIVE: what the comparisons need of all runs.
record() {
    for run in */; do
        mkdir -p ".record/$run"
        grep -E '"event":"(release|push)"' "$run/events.jsonl" |
            jq -c '{t, event, rank, steps, data, compute}' >".record/$run/events.jsonl"
        jq '{samples, samples_per_second, waiting_share}' "$run/summary.json" \
            >".record/$run/summary.json"
    done
    tar -C .record -cJf "$1" --owner=0 --group=0 .
}

# simulated OPTION...: the run's job in virtual time.
simulated() {
    ebsp simulate -n 4 -p "$policy" -q --batch 20 --iterations "$each" --json \
        "$@"
}

# drawn, shared: by what is known before a run and the two measured means.
drawn() {
    local latency speeds seed
    latency=$(latency)
    speeds=$(paces '\(.pace),\(.excess)')
    for seed in $(seq "$SEEDS"); do
        simulated --seed "$seed" --latency "$latency" --speeds "$speeds"
    done
}
shared() {
    simulated --latency "$(latency)" --speeds "$(paces '\(.pace + .excess),0')"
}

# mean: of the figures of simulations.
mean() {
    jq -s 'def mean(f): map(.[0] | f) | add / length;
        {samples: .[0][0].samples, waiting_share: mean(.waiting_share),
            samples_per_second: mean(.samples_per_second)}'
}

# orders: of each its rank, steps, pace, computing and transfers; milliseconds.
orders() {
    jq -n '[foreach (inputs | select(.event == "release" or .event == "push"))
        as $e ({}; if $e.event == "release" then
                .of[$e.rank | tostring] = $e | .out = null
            else
                .of[$e.rank | tostring] as $order |
                (1000 * ($e.data + $e.compute)) as $ms |
                .out = {rank: $e.rank, steps: $order.steps, ms: $ms,
                    pace: (if $e.rank == 0 then 150 else 60 end),
                    transfer: (1000 * ($e.t - $order.t) - $ms)}
            end; .out // empty)]' "$run/events.jsonl"
}

# as_seen: their times as a trace, transfers and all.
as_seen() {
    jq -c '.[] | {event: "release", rank, steps},
        {event: "push", rank, data: 0,
            compute: ((.ms + .transfer) / 1000)}' orders.json
}

# The paces are more than nine tenths of the time of all orders.
calm() {
    jq_true '(map(.pace * .steps) | add) > 0.9 * (map(.ms + .transfer) | add)' \
        orders.json >/dev/null
}

# There and back.
latency() { jq 'map(.transfer) | add / length / 2' orders.json; }

# paces MEANS: of each worker, where MEANS is text of jq: the least time, the tail.
paces() {
    jq -r 'group_by(.rank) | map({rank: .[0].rank, pace: .[0].pace,
            excess: ([(map(.ms) | add) / (map(.steps) | add) - .[0].pace, 0]
                | max)} | "\(.rank):exponential('"$1"')") | join(";")' orders.json
}

# agrees RATE WAITING: live throughput is outside of what was simulated by this
# share at most; the waiting share by WAITING, or by a tenth where that is more.
agrees() {
    # shellcheck disable=SC2016 # variables of jq
    jq_true -n --argjson rate "$1" --argjson waiting "$2" \
        --slurpfile live "$run/summary.json" --slurpfile sim sim.json '
        def beyond(f): ($live[0] | f) as $is | [$sim[] | f]
            | [$is - max, min - $is, 0] | max;
        beyond(.samples_per_second)
            < $rate * ([$sim[].samples_per_second] | min)
        and beyond(.waiting_share)
            < ([$waiting, $rate * $sim[].waiting_share] | max)
        and all($sim[]; .samples == $live[0].samples)' >/dev/null && return
    json "$run/summary.json" \
        '"live \(.samples_per_second) samples/s, waiting \(.waiting_share)"'
    json sim.json \
        '"simulated \(.samples_per_second) samples/s, waiting \(.waiting_share)"'
    return 1
}

@test "bsp: throughput and waiting as simulated" { compare bsp; }
@test "asp: throughput and waiting as simulated" { compare asp; }
@test "ssp: throughput and waiting as simulated" { compare ssp:staleness=2; }
@test "dssp: throughput and waiting as simulated" {
    # little to decide: near ties go this way or that, and few add up
    compare dssp:low=1,high=3
}
@test "backup: throughput and waiting as simulated" { compare backup:backups=1; }
@test "kasync: throughput and waiting as simulated" { compare kasync:k=2; }
@test "elasticbsp: throughput and waiting as simulated" { compare elasticbsp; }
# bats test_tags=extra
@test "elasticbsp with local steps: throughput and waiting as simulated" {
    # short orders: the last one would be a good part of the run
    compare elasticbsp:between=local,lookahead=3
}

# bats test_tags=alone,heavy,live
@test "live runs: throughput and waiting as simulated, also from the paces" {
    local runs=()
    # The runs mostly sleep, but the start of one would disturb the others.
    for policy in bsp asp ssp:staleness=2 dssp:low=1,high=3 backup:backups=1 kasync:k=2; do
        live "$policy" 5
    done
    live elasticbsp 8
    live elasticbsp:between=local,lookahead=3 8
    [ -z "${EBSP_TEST_RECORD:-}" ] || record "$EBSP_TEST_RECORD"
    for policy in "${runs[@]}"; do
        compare_as_seen "$policy"
        calm || { echo "other load has disturbed the paces" && return 1; }
        { drawn | mean && shared | mean; } >sim.json
        agrees 0.1 0.03
    done
}
