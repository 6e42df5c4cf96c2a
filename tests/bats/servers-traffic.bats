#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live,slow
# With a worker and a parameter server on each host, no link carries much more
# than in a ring all-reduce.  Hosts are network namespaces around a router, and
# the kernel counts the bytes on their cables, with the headers of TCP and TLS.
# The first host has the coordinator, too.
# shellcheck disable=SC2154 # variables of netns.bash
load ebsp
load jobs
load ../tools/netns

hosts=4
numbers=240000 # in a vector, but for a few

setup() {
    ebsp_setup
    need_netns
    make_routed_hosts $hosts
}

# Prints the bytes that each host has received and sent so far.
counters() {
    local i
    for ((i = 0; i < hosts; i++)); do
        awk '$1 == "cable:" { print $2; print $10 }' \
            "/proc/$(netns_pid "$i")/net/dev"
    done
}

# on_hosts COMMAND ARG...
on_hosts() {
    rm -rf run
    in_netns 0 "$EBSP" "$1" -q -r run --hosts "$names" --servers hosts \
        --listen "$(netns_address 0)" --ssh "$PWD/ssh" --remote-path "$EBSP" \
        "${@:2}" >log 2>&1 || { cat log && return 1; }
}

# These three make so many steps, with further options.
network() {
    blobs_job job.json ".layers[0].units = $numbers / 12 | .epochs = 1 |
        .batch = 1 | .data.train = $1 * $hosts | .data.test = 3 |
        .optimizer.lr = 1e-5 | del(.workers)"
    on_hosts train job.json "${@:2}"
}
dealt() {
    on_hosts run "${@:2}" "$EBSP_BUILDDIR/tests/tools/client" pad=$numbers \
        epochs=1 batch=1 samples=$(($1 * hosts))
}
lockstep() {
    on_hosts run -p "$EBSP_BUILDDIR/tests/tools/restless.so" "${@:2}" \
        "$EBSP_BUILDDIR/tests/tools/shares" "$1" $numbers
}

# is_like_ring WAY BYTES OPTION...: for an encoded vector of so many bytes.  The
# difference between a long and a short run leaves out their start and end.
is_like_ring() {
    local short=4 long=44
    counters >before
    "$1" $short "${@:3}"
    counters >between
    "$1" $long "${@:3}"
    counters >after
    paste before between after | awk -v n=$hosts -v steps=$((long - short)) \
        -v bytes="$2" -v what="$*" '
        { ratio = ($3 - 2 * $2 + $1) / steps / (2 * (n - 1) / n * bytes) }
        NR == 1 || ratio < least { least = ratio }
        ratio > most { most = ratio }
        END {
            printf "# %s: %.3f to %.3f times a ring\n", what, least, most
            exit NR != 2 * n || least < 0.9 || most > 1.1
        }' >&3
}

# Half a byte for each number, and a scale for each block of 256.
with_and_without_int4() {
    is_like_ring "$1" $((4 * numbers))
    is_like_ring "$1" $((numbers / 2 + 4 * numbers / 256)) \
        --set compress=int4 --set compress_back=int4
}

@test "a built-in network" {
    with_and_without_int4 network
}

@test "a program that is dealt its mini-batches" {
    with_and_without_int4 dealt
}

@test "a program in lockstep" {
    with_and_without_int4 lockstep
}
