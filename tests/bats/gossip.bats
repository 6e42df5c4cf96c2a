#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Policies without a server: what must be equal, and refusals.
# shellcheck disable=SC2034 # virtual.bash reads $speeds
load ebsp
load jobs
load virtual
use_quick_kernels

# It learns slowly, so that the test loss shows every difference.
job() { blobs_job j.json ".workers = 4 | .optimizer.lr = 0.002 | ${1:-.}"; }

# Each worker has the same mini-batches whenever it comes.
shards='.assignment.type = "iid"'
uneven='all:lognormal(10,0.5)'

# same SPEC SPEC [ARG...]: equal to the bit.
same() {
    local hash
    hash=$(virtual params_hash "$1" "${@:3}")
    [ "$(virtual params_hash "$2" "${@:3}")" = "$hash" ]
}

# refused SPEC TEXT
refused() {
    expect 7 policy show "$1"
    stderr_has "$2"
}

@test "complete is bsp, with and without momentum, unless a part is late" {
    job
    close bsp gossip:topology=complete
    close bsp gossip:topology=complete,late=0 --set optimizer.momentum=0
    close bsp gossip:share=0,merge_from=0
    run ! close bsp gossip:topology=complete,late=0.5
    run ! close bsp gossip:share=0
}

@test "one worker is bsp, to the bit" {
    local spec
    job '.workers = 1'
    for spec in gossip gossip:topology=ring,overlap=1 adpsgd local:via=worker; do
        same bsp $spec
    done
}

@test "late=1 is overlap=1, to the bit" {
    local topology
    job "$shards"
    for topology in base ring complete; do
        speeds=$uneven same gossip:topology=$topology,{late,overlap}=1
    done
    run ! same gossip gossip:overlap=1
}

@test "base of eight is the hypercube, and a hypercube of three says what it is" {
    job '.workers = 8'
    same gossip gossip:topology=hypercube
    run ! same gossip gossip:topology=alternating
    expect 0 train j.json -n 3 -r run -p gossip:topology=hypercube
    stderr_has "using base"
}

@test "with equal shards the bits do not depend on who is first" {
    local spec hash
    job "$shards | .workers = 6"
    for spec in gossip gossip:{overlap=1,share=0.5} gossip:topology=matching,loss=0.3; do
        hash=$(virtual params_hash "$spec")
        [ "$(speeds=$uneven virtual params_hash "$spec")" = "$hash" ]
    done
}

@test "outer and movement without momentum are D-PSGD" {
    local plain key
    job '.optimizer.momentum = 0'
    plain=$(virtual test_loss gossip:topology=ring)
    for key in outer.scaled=true optimizer.momentum_of=movement; do
        near "$plain" "$(virtual test_loss gossip:topology=ring --set $key)"
        run -1 near "$plain" "$(virtual test_loss gossip:topology=ring --set $key \
            --set "${key%.*}.momentum=0.5")"
    done
}

@test "local: a worker takes the same means as the server" {
    job "$shards"
    close local:steps=5,via={server,worker}
    close local:steps=3,via={server,worker} --set outer.momentum=0.5
    close local:steps=3,share=0.5,state=fresh,via={server,worker}
    speeds='all:10;0:20' close local:limit=40,via={server,worker}
}

@test "pairs send half of a ring's bytes, and packing a fraction" {
    local ring
    job '.layers[0].units = 512'
    ring=$(virtual bytes_exchanged gossip:topology=ring)
    [ "$(virtual bytes_exchanged gossip)" -eq $((ring / 2)) ]
    [ "$(virtual bytes_exchanged gossip:topology=complete)" -eq $((ring * 3 / 4)) ]
    [ "$(virtual bytes_exchanged gossip:topology=ring,packed=0.4 \
        --set compress=topk:0.05)" -lt $((ring / 4)) ]
}

@test "the gap is that of the graph, and adpsgd has none" {
    job '.workers = 8 | .epochs = 20'
    speeds='all:10;0:200'
    [ "$(virtual max_gap gossip)" -le 7 ] # 2 L + 1
    [ "$(virtual max_gap gossip:topology=ring,overlap=1)" -eq 2 ]
    [ "$(virtual max_gap adpsgd)" -gt 50 ]
}

@test "options that make no sense together are refused by name" {
    refused gossip:share=0.5,topology=ring "share does not go with topology"
    refused gossip:share=0,loss=0.1 "no mix for loss"
    refused gossip:topology=hypercube,degree=2 "degree needs"
    refused gossip:shrink=1 "shrink needs"
    refused gossip:merge_to=0.5 "merge_to needs"
    refused gossip:topology=complete,control=1 "nothing to do"
    refused gossip:consensus_min=0.5 "consensus_min needs"
    refused gossip:control=1,overlap=1 "control does not go with overlap"
    refused gossip:late=0.5,packed=1 "late does not go with"
    refused local:via=worker,threshold=1 "does not go with threshold"
}
