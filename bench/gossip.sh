#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# gossip with one neighbour a step against bsp through one server: 8 workers on
# 4 hosts, which are network namespaces at one switch, 1 Gbit/s each way and
# host, TLS.  They train 10 million parameters with mini-batches of one sample.
#
#   bench/gossip.sh [--quick]
#
# The kinds are taken in turn, 3 times (--quick: once).  Needs root, iproute2, jq
# and ebsp (EBSP=PATH, or ./ebsp).  Prints a table and leaves the figures as JSON
# in OUT (default bench-results), gossip.json.

set -euo pipefail
# shellcheck source=bench/script.bash
source "$(dirname "$0")/script.bash"
params=10000000 rate=1gbit runs=3
case $* in
'') ;;
--help | -h) usage && exit ;;
--quick) runs=1 ;;
*) refuse "unknown argument \"$*\"" ;;
esac
begin gossip
find_ebsp
# shellcheck source=bench/switch.bash
source "$(dirname "$0")/switch.bash"

# measure STEPS ARG...: the time of a step after the first three, by when the
# last worker begins it; STEPS: whole turns of the graph, which has three.
measure() {
    write_job "$params" $(($1 + 4))
    train tls --servers 0 --set assignment.type=iid --set optimizer.lr=1e-5 "${@:2}"
    jq -cn --arg options "${*:2}" --argjson steps "$1" --argjson params "$params" \
        --slurpfile summary run/summary.json '
        [inputs | select(.event == "release")] | group_by(.iteration) |
        map(map(.t) | max) | {$options, ms: ((.[-1] - .[3]) / $steps * 1000),
            vectors: ($summary[0] | .bytes_exchanged / .pushes / 4 / $params)}' \
        run/events.jsonl
}

for ((i = 0; i < runs; i++)); do
    measure 2 -p bsp
    measure 6 -p gossip
    measure 6 -p gossip --transport tcp
done >all
jq -es --argjson params "$params" --arg rate "$rate" '
    group_by(.options) | map(sort_by(.ms)[length / 2 | floor] + {runs: length}) |
    .[0].ms as $bsp | {benchmark: "gossip", $params, $rate, workers: 8, hosts: 4,
        kinds: map(.ratio = $bsp / .ms)}' all >"$results"
echo "| options | step, ms | against bsp | vectors to workers, per worker and step |"
echo "|---|---|---|---|"
jq -r 'def short: . * 100 | round / 100; .kinds[] |
    "| \(.options) | \(.ms | round) | \(.ratio | short) | \(.vectors | short) |"' "$results"
