#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# A run through tunnels against one with direct connections: two workers, each
# on a host with a real sshd behind a cable of 100 Mbit/s.  Workers answer at
# once (--echo), so an update takes only the time of its push and its pull.
#
#   bench/tunnel.sh [--quick]
#
# The cables are measured with a queue of 200 ms and with one of 2 ms, because
# ssh uses the system's congestion control, which may overrun a short queue.
# Direct and tunnelled runs take turns, five of each (--quick: one).  Needs
# root, iproute2, sshd, jq and ebsp (EBSP=PATH, or ./ebsp).  Prints a table and
# leaves the figures as JSON in OUT (default bench-results), tunnel.json.
# shellcheck disable=SC2154 # variables of netns.bash and sshd.bash

set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=bench/script.bash
source "$here/script.bash"
runs=5
for arg; do
    case $arg in
    --help | -h) usage && exit ;;
    --quick) runs=1 ;;
    *) refuse "expected --quick, got \"$arg\"" ;;
    esac
done
begin tunnel
# shellcheck source=bench/cables.bash
source "$here/cables.bash"
# shellcheck source=/dev/null
source "$here/../tests/tools/sshd.bash"
export BATS_TEST_TMPDIR=$work # where sshd.bash keeps its files
is_gone() { ! kill -0 "$1" 2>/dev/null; }
command -v jq >/dev/null || skip "needs: jq"
need_netns
need_sshd
make_netns 2
for i in 0 1; do
    start_sshd --netns "$(netns_pid $i)" "$(netns_address $i)"
done
rounds=10 warm_up=2 # updates

# measure WAY PARAMETERS: the mean time between updates, in milliseconds.
measure() {
    jq -n --argjson n "$2" --argjson updates $((rounds + warm_up + 1)) '{
        name: "tunnel", batch: 1, epochs: 1, eval_every: 0, input: [1000],
        layers: [{type: "dense", units: ($n / 1000), bias: false},
            {type: "dense", units: 2}, {type: "softmax_cross_entropy"}],
        data: {type: "blobs", classes: 2, features: 1000, train: (2 * $updates), test: 1},
        optimizer: {type: "sgd", lr: 0.001}}' >job.json
    rm -rf run
    in_netns c "$EBSP" train job.json -q -r run --echo --servers 0 --tunnel "$1" \
        --ssh "$sshd_client" --hosts "$(netns_address 0),$(netns_address 1)"
    jq -n --argjson skip $warm_up '[inputs | select(.event == "commit") | .t] |
        .[$skip:] | (last - first) / (length - 1) * 1000' run/events.jsonl
}

# compare QUEUE_MS PARAMETERS: one row.
compare() {
    local i way
    for ((i = 0; i < runs; i++)); do
        for way in never always; do measure $way "$2" >>"$way-$1-$2"; done
    done
    jq -nc --argjson queue_ms "$1" --argjson parameters "$2" \
        --argjson direct_ms "$(median_of "never-$1-$2")" \
        --argjson tunnel_ms "$(median_of "always-$1-$2")" \
        '$ARGS.named | .speed = .direct_ms / .tunnel_ms' |
        tee -a rows | jq -r 'map(. * 1000 | round / 1000) | @tsv'
}

printf 'queue ms\tparameters\tdirect ms\ttunnel ms\tspeed\n'
for i in 0 1; do netns_rate $i 100mbit; done
for params in 100000 1000000; do compare 200 $params; done
for i in 0 1; do cable $i 100mbit; done
for params in 100000 1000000; do compare 2 $params; done
jq -es --argjson runs $runs \
    --arg congestion "$(</proc/sys/net/ipv4/tcp_congestion_control)" \
    '{benchmark: "tunnel", $runs, $congestion, rows: .}' rows >"$results"
