#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Compressed pushes and parameters, from a job to a replay.
# shellcheck disable=SC2034 # virtual.bash reads $speeds
load ebsp
load jobs
load virtual
use_quick_kernels

# everywhere SPEC [ARG...]: shared memory, TCP, replay and virtual time agree.
everywhere() {
    local how hash
    echo "everywhere $*"
    hash=$(virtual params_hash "$@")
    for how in auto tcp; do
        rm -rf run
        ebsp train j.json -q -r run --transport $how -p "$@"
        [ "$(hash_of run)" = "$hash" ]
    done
    replays_exactly run -p "$1"
}

# bats test_tags=heavy
@test "a compressed push has the same bits however it travels" {
    local codec plain
    blobs_job j.json '.epochs = 2 | .layers[1:1] = [{"type": "batchnorm"}]'
    expect 0 train j.json -r plain -q --transport tcp
    plain=$(json plain/summary.json .bytes_pushed)
    for codec in fp16 int4 topk:0.1 randomk:0.1 sign; do
        rm -rf shared sent
        expect 0 train j.json -r shared -q --set "compress=$codec"
        expect 0 train j.json -r sent -q --set "compress=$codec" --transport tcp
        [ "$(hash_of shared)" = "$(hash_of sent)" ]
        [ "$(hash_of shared)" != "$(hash_of plain)" ]
        [ "$(json sent/summary.json .bytes_pushed)" -lt "$plain" ]
        expect 0 replay sent --json
        echo "$output" >o.json
        json_true o.json '.identical == true and .actions > 40'
        [ "$(json o.json .params_hash)" = "$(hash_of sent)" ]
    done
}

@test "the plan shows the size of a compressed push" {
    blobs_job j.json '.compress = "sign"'
    expect 0 train j.json --dry-run
    # 4 tensors: a scale each, and 128 + 16 + 48 + 3 bits; whole words
    stdout_has 'traffic     44 B push + '
}

# bats test_tags=heavy
@test "changes by local steps are compressed, too" {
    blobs_job j.json '.compress = "topk:0.1"'
    expect 0 train j.json -r run -q -n 3 --pace 2 --slow 0:3 --transport tcp \
        -p elasticbsp:between=local
    expect 0 replay run --json
    echo "$output" >o.json
    json_true o.json '.identical == true'
    [ "$(json o.json .params_hash)" = "$(hash_of run)" ]
}

@test "a worker that does not compress as the job requires is removed" {
    load ../tools/rogue
    blobs_job job.json '.compress = "fp16"'
    goes_on asp time
    lost 1 'push of 832 bytes, expected 392'
    blobs_job job.json '.compress = "topk:1"'
    goes_on asp time
    lost 1 'PUSH: compressed numbers from .* on are damaged'
}

# bats test_tags=extra
@test "compressed parameters have the same bits however they travel" {
    local codec
    blobs_job j.json '.epochs = 2 | .layers[1:1] = [{"type": "batchnorm"}]'
    for codec in int4 topk:0.3 randomk:0.5; do
        everywhere bsp --set compress_back=$codec
        [ "$(hash_of run)" != "$(virtual params_hash bsp)" ]
    done
    everywhere local:steps=3 --set compress=int4 --set compress_back=int4 \
        --set outer.momentum=0.5
    everywhere local:steps=2,threshold=0.01 --set compress_back=sign
}

# bats test_tags=extra
@test "four bits in both directions need an eighth of the bytes, and learn alike" {
    local four=(--set compress=int4 --set compress_back=int4) key
    blobs_job j.json '.layers[0].units = 1024 | .epochs = 6 | .optimizer.lr = 0.00002'
    expect 0 train j.json -q -r exact --transport tcp
    expect 0 train j.json -q -r four --transport tcp "${four[@]}"
    jq -s . {exact,four}/summary.json >both.json
    for key in bytes_pushed bytes_pulled; do
        json_true both.json ".[0].$key / .[1].$key | . > 6 and . < 8"
        [ "$(virtual $key bsp)" -gt $((6 * $(virtual $key bsp "${four[@]}"))) ]
    done
    json_true both.json '.[1].test_loss / .[0].test_loss - 1 | fabs < 0.05'
    expect 0 train j.json --dry-run "${four[@]}"
    [[ $output =~ traffic\ +([0-9.]+\ kB)\ push\ \+\ ([0-9.]+\ kB) ]]
    [ "${BASH_REMATCH[1]}" = "${BASH_REMATCH[2]}" ]
}

@test "compressed parameters replay after mixes, losses and a resume" {
    blobs_job j.json '.workers = 3 | .compress_back = "int4" | .checkpoint_every = 1'
    expect 0 train j.json -q -r mixed -p blend:steps=2,worker=0.5
    replays_exactly mixed
    printf '%s\n' 'worker:0 computing 3 kill' 'worker:1 computing 6 cut' >schedule
    disturb j.json -p asp
    stdout_has "exactly once"
    replays_exactly run
    expect 0 train --resume run -q --epochs 5
    replays_exactly run
}

@test "compress_back is refused where no server sends all parameters" {
    local policy
    blobs_job j.json '.compress_back = "int8"'
    for policy in gossip local:via=worker subnet; do
        expect 3 train j.json -r run -n 2 -p $policy
        stderr_has 'compress_back needs'
        expect 3 simulate --train j.json --speeds 1 -p $policy
    done
    [ ! -e run ]
}

# bats test_tags=extra
@test "a policy chooses the precision of each order" {
    local policy=$EBSP_BUILDDIR/tests/tools/precisions.so key
    blobs_job j.json '.layers[0].units = 1024 | .workers = 1 | .optimizer.lr = 0.00002'
    everywhere "$policy"
    # A cycle has 32 + 4 + 4 + 8 + 4 + 32 + 16 of 7 * 32 bits, and the scales.
    for key in bytes_pushed bytes_pulled; do
        json_true run/summary.json ".$key / $(virtual $key asp) | . > 0.44 and . < 0.47"
        json_true run/summary.json ".$key / $(virtual $key "$policy") - 1 | fabs < 0.02"
    done
    json_true run/summary.json ".test_loss / $(virtual test_loss asp) - 1 | fabs < 0.002"
    everywhere "$policy" --set compress=topk:0.2 --set compress_back=sign
    expect 0 train j.json -q -r many -n 3 -p "$policy"
    replays_exactly many --follow
}
