#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# The optimizer's keys normalize, proximal, accumulate, adaptive_mix and
# momentum_of "mix" in whole runs.  Unit tests hold them to their formulas.
load ebsp
load jobs
load virtual
use_quick_kernels

# job OPTIMIZER [JQ-FILTER]: it learns slowly, so that every difference shows.
job() {
    blobs_job j.json ".workers = 4 | .epochs = 2 | .assignment.type = \"iid\" |
        .optimizer = {lr: 0.002} + $1 | ${2:-.}"
}

# same SPEC SETTING, differs SPEC SETTING: the bits with it and without.
compare() {
    local plain changed
    plain=$(virtual params_hash "$2")
    changed=$(virtual params_hash "$2" --set "optimizer.$3")
    test "$plain" "$1" "$changed"
}
same() { compare '=' "$@"; }
differs() { compare '!=' "$@"; }

# live SPEC [ARG...]: a run has the bits of virtual time, and of its replay.
live() {
    rm -rf run
    expect 0 train j.json -q -r run -p "$@"
    [ "$(hash_of run)" = "$(virtual params_hash "$1")" ]
    replays_exactly run
}

@test "at their defaults the keys change no bit" {
    job '{}'
    same local proximal=0
    same bsp normalize=false
    same gossip:topology=ring,overlap=1 momentum_of=mix
    job '{type: "adam"}'
    same bsp accumulate=1
    differs bsp accumulate=2
}

@test "proximal acts on the second local step and the later ones" {
    local spec
    job '{}'
    for spec in bsp local:steps=1 gossip; do
        same $spec proximal=50
    done
    for spec in local:steps=4{,\,overlap=2,\,threshold=1} subnet:steps=4 gossip:steps=4; do
        differs "$spec" proximal=50
    done
}

@test "proximal pulls to the base of a round, however many orders it has" {
    local one
    job '{proximal: 50}'
    one=$(virtual test_loss local:steps=4)
    near "$one" "$(virtual test_loss local:steps=4,via=worker)"
    near "$one" "$(virtual test_loss local:steps=4,cycle=0.9999999)"
    live local:steps=4,overlap=2 --transport tcp
}

@test "workers without a server apply the keys as virtual time does" {
    job '{momentum: 0.5, momentum_of: "mix", adaptive_mix: 0.9, normalize: true, proximal: 9}' \
        '.compress = "topk:0.25"'
    live gossip:topology=ring,packed=0.001,steps=2
    differs gossip:topology=ring,packed=0.001,steps=2 omega=1
    differs gossip:topology=ring,packed=0.001,steps=2 adaptive_mix=0
}

@test "parameter servers normalize and accumulate, and a window is resumed in its middle" {
    local first
    job '{type: "adamw", normalize: true, accumulate: 4}' \
        '.checkpoint_every = 1 | .servers = 2 | .layers[0].units = 512 | .outer = {type: "adam", lr: 1}'
    expect 0 train j.json -q -r run
    replays_exactly run
    cp -r run cut
    first=$(find cut -name 'checkpoint-*' | sort | head -n 1) # after 6 updates
    [ -e "$first/optim-mean_gradient.safetensors" ]
    find cut -maxdepth 1 -name 'checkpoint-*' ! -path "$first" -exec rm -r {} +
    expect 0 train --resume cut -q
    [ "$(hash_of cut)" = "$(hash_of run)" ]
}

@test "a key that would have no effect is refused, with the reason" {
    local key
    job '{momentum: 0.5, momentum_of: "mix"}'
    expect 3 train j.json -p local
    stderr_has "optimizer.momentum_of needs a policy whose workers exchange"
    expect 3 train j.json -p local:via=worker
    stderr_has "which this policy replaces"
    job '{adaptive_mix: 0.9}'
    expect 3 train j.json -p bsp
    stderr_has "optimizer.adaptive_mix needs a policy whose workers exchange"
    expect 3 train j.json -p gossip --set compress=int8
    stderr_has "use gossip:packed"
    expect 3 simulate --train j.json -p gossip --speeds 10
    stderr_has "use gossip:packed"
    for key in normalize=true proximal=1 accumulate=2 adaptive_mix=0.9 momentum_of=mix omega=1; do
        expect 3 run -r program --set "optimizer.$key" -- true
        stderr_has "a program has its own optimizer"
    done
}
