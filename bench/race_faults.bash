# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Runs a contender of bench/race_faults.py on the four hosts of switch.bash.
#
#   bash race_faults.bash ebsp PROGRAM PYTHON SCRIPT   over real sshds
#   bash race_faults.bash torchft PYTHON SCRIPT
#
# The file "switch" of the current folder gets the path of that namespace.
# shellcheck disable=SC2034,SC2154 # the sourced files read and set variables
set -euo pipefail
rate=1gbit
folder=$PWD
skip() { echo "$*" >&2 && exit 1; }
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/switch.bash"

start_ebsp() {
    local EBSP=$1 BATS_TEST_TMPDIR=$PWD
    start_sshds
    nsenter --net="/proc/${holders[1]}/ns/net" -- "$EBSP" run -r run \
        -p balance --listen 10.79.0.1 --ssh "$sshd_client" --env EBSP_LIBRARY \
        --hosts local,10.79.0.2,10.79.0.3,10.79.0.4 -- "${@:2}" &
}

# The lighthouse has the options of torchft's README, and torchrun restarts a
# replica as in its launcher torchx.py.
start_torchft() {
    local i
    within "${holders[1]}" "$1" -c 'import signal
from torchft.coordination import LighthouseServer
server = LighthouseServer("10.79.0.1:29510", min_replicas=1,
                          join_timeout_ms=10000, quorum_tick_ms=100)
signal.pause()' &
    for i in 1 2 3 4; do
        TORCHFT_LIGHTHOUSE=http://10.79.0.1:29510 GLOO_SOCKET_IFNAME=cable \
            REPLICA_GROUP_ID=$((i - 1)) within "${holders[$i]}" "$1" \
            -m torch.distributed.run --master-addr "10.79.0.$i" \
            --master-port 29600 --max-restarts 10 "$2" &
    done
}

# The trap of switch.bash removes the folder that this shell is in.
(
    cd "$folder"
    echo "/proc/$switch/ns/net" >switch
    "start_$1" "${@:2}"
    wait -n
)
