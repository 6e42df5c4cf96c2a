#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Parameter servers against a single one: 8 workers on 4 hosts, which are
# network namespaces at one switch, 1 Gbit/s each way and host.  Workers answer
# at once (--echo), so the time between updates is that of push, update and
# pull.
#
#   bench/servers.sh [--quick]
#
# The environment changes what is measured: PARAMS (default 10000000), RATE
# (1gbit), ROUNDS (updates, 4), RUNS (5; --quick: 1) and WAYS ("insecure tls").
# The kinds are taken in turn, RUNS times; the first run that fails ends it all.
# Needs root, iproute2, jq and ebsp (EBSP=PATH, or ./ebsp).  Prints a table and
# leaves the figures as JSON in OUT (default bench-results), servers.json.

set -euo pipefail
# shellcheck source=bench/script.bash
source "$(dirname "$0")/script.bash"
for arg; do
    case $arg in
    --help | -h) usage && exit ;;
    --quick) RUNS=1 ;;
    *) refuse "unknown argument \"$arg\"" ;;
    esac
done
params=${PARAMS:-10000000} rate=${RATE:-1gbit} rounds=${ROUNDS:-4} runs=${RUNS:-5}
read -ra ways <<<"${WAYS:-insecure tls}"
for number in "$params" "$rounds" "$runs"; do
    [[ $number =~ ^[1-9][0-9]*$ ]] ||
        refuse "PARAMS, ROUNDS, RUNS: expected a number, got \"$number\""
done
if [ "$rate" = none ] || ! is_rate "$rate"; then
    refuse "RATE: expected one as tc writes it, got \"$rate\""
fi
for way in "${ways[@]}"; do
    [[ $way =~ ^(insecure|tls)$ ]] ||
        refuse "WAYS: expected insecure, tls or both, got \"$way\""
done
begin servers
find_ebsp
kinds=(0 1 4) # parameter servers; 0: the coordinator itself
warm_up=2     # updates that are not counted

# shellcheck source=bench/switch.bash
source "$(dirname "$0")/switch.bash"

# ---- one run ----

write_job "$params" $((rounds + warm_up + 1))

# Median time between updates, in milliseconds.
measure() { # WAY SERVERS
    train "$1" --echo --servers "$2"
    jq -n --argjson skip "$warm_up" '
        [inputs | select(.event == "commit") | .t][$skip:] |
        [range(1; length) as $i | .[$i] - .[$i - 1]] | sort |
        .[length / 2 | floor] * 1000' run/events.jsonl
}

for way in "${ways[@]}"; do
    for ((i = 0; i < runs; i++)); do
        for k in "${kinds[@]}"; do
            ms=$(measure "$way" "$k") # by itself, so that a failure counts
            printf '{"way": "%s", "servers": %d, "ms": %s}\n' "$way" "$k" "$ms"
        done
    done
done >all
jq -es --argjson params "$params" --arg rate "$rate" '
    {benchmark: "servers", params: $params, rate: $rate, workers: 8, hosts: 4, kinds: (
        group_by([.way, .servers]) | map({way: .[0].way, servers: .[0].servers,
            runs: length, median_ms: (map(.ms) | sort | .[length / 2 | floor])}))}
    | .kinds as $all | .kinds |= map(.way as $w | .ratio =
        (first($all[] | select(.way == $w and .servers == 0)).median_ms / .median_ms))' \
    all >"$results"
echo "| connections | servers | push + update + pull, ms | against none |"
echo "|---|---|---|---|"
jq -r '.kinds[] | "| \(.way) | \(if .servers == 0 then "none" else .servers end) | \(.median_ms | round) | \(.ratio * 100 | round / 100) |"' "$results"
