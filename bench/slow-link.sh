#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# lenet5-mnist with four workers, each behind a cable of 100 Mbit/s: bsp against
# local with an outer optimizer.
#
#   bench/slow-link.sh [--quick]
#
# --quick: one epoch instead of five.  Needs root, jq, ebsp (EBSP=PATH, or ./ebsp)
# and MNIST (fetched, or DATA=/FOLDER).  Prints a table and leaves the figures as
# JSON in OUT (default bench-results), slow-link.json, and the runs beside it.

set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=bench/script.bash
source "$here/script.bash"
epochs=5
for arg; do
    case $arg in
    --help | -h) usage && exit ;;
    --quick) epochs=1 ;;
    *) refuse "expected --quick, got \"$arg\"" ;;
    esac
done
begin slow-link
# shellcheck source=bench/cables.bash
source "$here/cables.bash"
command -v jq >/dev/null || skip "needs: jq"
need_netns
make_netns 4
for i in 0 1 2 3; do cable $i 100mbit; done

measure() { # SPEC ARG...
    local kept=${results%.json}-${1%%:*}
    netns_train "$here/../models/lenet5-mnist.json" --epochs $epochs \
        ${DATA:+--data-dir "$DATA"} -p "$@"
    jq -c '{policy, wall_seconds, test_accuracy,
        megabytes: ((.bytes_pushed + .bytes_pulled) / 1e6)}' run/summary.json |
        tee -a rows | jq -r 'map(.) | @tsv'
    rm -rf "$kept"
    mv run "$kept"
}

printf 'policy\tseconds\taccuracy\tMB\n'
measure bsp
measure local:steps=20 --set 'outer={"momentum":0.7,"nesterov":true,"scaled":true}'
jq -es '{benchmark: "slow-link", rows: .}' rows >"$results"
