# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Runs a command of bench/race_links.py on the four hosts of switch.bash.
#
#   bash race_hosts.bash RATE ranks COMMAND...   on each host, as torchrun does
#   bash race_hosts.bash RATE ebsp PROGRAM ARG...   PROGRAM run ARG... on them
#
# A line "RATE BURST" in the FIFO "rates" of the current folder changes the links.
# shellcheck disable=SC2034,SC2154 # switch.bash reads and sets variables
set -euo pipefail
read -r rate burst <<<"$1"
folder=$PWD
skip() { echo "$*" >&2 && exit 1; }
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/switch.bash"
ssh=$PWD/ssh

start_ranks() {
    local i
    for i in 1 2 3 4; do
        RANK=$((i - 1)) WORLD_SIZE=4 MASTER_ADDR=10.79.0.1 MASTER_PORT=29500 \
            HOST_ADDR=10.79.0.$i GLOO_SOCKET_IFNAME=cable \
            within "${holders[$i]}" "$@" &
    done
}

start_ebsp() {
    within "${holders[1]}" "$1" run -r run --listen 10.79.0.1 --insecure \
        --hosts local,10.79.0.2,10.79.0.3,10.79.0.4 \
        --ssh "$ssh" --remote-path "$1" "${@:2}" &
}

follow_rates() {
    local i
    while read -r rate burst <rates; do
        for i in 1 2 3 4; do
            slow "$switch" "port$i"
            slow "${holders[$i]}" cable
        done
        touch "at-$rate"
    done
}

# The trap of switch.bash removes the folder that this shell is in.
(
    cd "$folder"
    mkfifo rates
    follow_rates &
    "start_$2" "${@:3}"
    wait -n
)
