# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Runs a contender of race_routes.py on hosts of switch.bash.
#
#   bash race_routes.bash WORKERS RATES DELAY ranks COMMAND...
#   bash race_routes.bash WORKERS RATES DELAY ebsp|tunnel PROGRAM ARG...
#
# WORKERS and RATES have a word for each host.  DELAY is empty, or the
# milliseconds of the first host's cable.  In the current folder, "counters"
# becomes the switch's /proc/net/dev, and "host-I" the namespace of host I.
# shellcheck disable=SC2034,SC2154 # switch.bash reads and sets variables
set -euo pipefail
read -ra workers <<<"$1"
read -ra rates <<<"$2"
delays=("$3") burst=128kb folder=$PWD
skip() { echo "$*" >&2 && exit 1; }
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/switch.bash"
ssh=$PWD/ssh

start_ranks() {
    local i n rank places=()
    for i in "${!workers[@]}"; do
        for ((n = 0; n < workers[i]; n++)); do places+=($((i + 1))); done
    done
    for rank in "${!places[@]}"; do
        RANK=$rank WORLD_SIZE=${#places[@]} MASTER_ADDR=10.79.0.${places[0]} \
            MASTER_PORT=29500 GLOO_SOCKET_IFNAME=cable \
            within "${holders[places[rank]]}" "$@" &
    done
}

start_ebsp() {
    local i name hosts=
    for i in "${!workers[@]}"; do
        name=10.79.0.$((i + 1))
        ((i > 0)) || name=local
        ((workers[i] == 0)) || hosts+=${hosts:+,}$name:${workers[i]}
    done
    nsenter --net="/proc/${holders[1]}/ns/net" -- "$1" run -r run \
        --listen 10.79.0.1 --hosts "$hosts" --ssh "$ssh" --remote-path "$1" \
        "${@:2}" &
}

# A tunnel through the stand-in for ssh would not pass the cables.
start_tunnel() {
    local EBSP=$1 BATS_TEST_TMPDIR=$PWD
    start_sshds
    ssh=$sshd_client
    start_ebsp "$1" --tunnel always "${@:2}"
}

# The trap of switch.bash removes the folder that this shell is in.
(
    cd "$folder"
    ln -s "/proc/$switch/net/dev" counters
    for i in "${!workers[@]}"; do
        ln -s "/proc/${holders[i + 1]}/ns/net" "host-$i"
    done
    "start_$4" "${@:5}"
    wait -n
)
