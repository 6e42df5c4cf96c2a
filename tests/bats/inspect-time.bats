#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# ebsp inspect --time: what is counted and how it adds up, never how fast it is.
load ebsp

setup() {
    ebsp_setup
    requires command -v jq
    cat >job.json <<'END'
{"name": "small", "input": [16, 8, 8], "batch": 4,
 "layers": [{"type": "conv2d", "filters": 16, "kernel": 3, "padding": 1},
            {"type": "maxpool", "kernel": 2}, {"type": "flatten"},
            {"type": "dense", "units": 8}, {"type": "dropout"},
            {"type": "dense", "units": 3}, {"type": "softmax_cross_entropy"}],
 "data": {"type": "idx", "path": "absent"},
 "optimizer": {"type": "sgd", "lr": 0.1}}
END
}

# measure OPTION...: leaves time.json.
measure() {
    expect 0 inspect --time --json job.json "$@"
    jq .time <<<"$output" >time.json
}

@test "the table has a row for each layer that works, and needs no data" {
    local pass=' +[0-9.]+ +[0-9]+ % (memory|multiplier)'
    expect 0 inspect --time job.json
    [[ ${lines[1]} == "step   mini-batch of 4, 1 thread: "*"% of the limit" ]]
    [[ ${lines[2]} == "peak   multiplier "*" GFLOP/s, memory "*" GB/s "* ]]
    [[ ${lines[4]} =~ ^conv1$pass$pass\ +[0-9.]+\ %$ ]]
    [[ $output != *flatten* ]]
}

@test "a limit follows from the work of a pass and the peaks" {
    measure --threads 2
    json_true time.json '.batch == 4 and .threads == 2'
    # The first layer has no gradient of its input.
    json_true time.json '.layers[0] | .forward.flop == 4 * 2 * 144 * 1024 and
        .backward.flop == .forward.flop'
    json_true time.json '.layers[3] | .backward.flop == 2 * .forward.flop'
    # Input, maxima and their places.
    json_true time.json '.layers[1].forward.bytes == 4 * 4 * (1024 + 2 * 256)'
    # shellcheck disable=SC2016 # for jq
    json_true time.json 'def near($x): (. - $x | fabs) <= 1e-4 * $x;
        . as $t | [.layers[] | .forward, .backward | values] |
        (map(.seconds) | add | near($t.seconds)) and
        (map(.limit_seconds) | add | near($t.limit_seconds)) and
        all(.[]; . as $p | {multiplier: (.flop / $t.peak_flop_per_second),
                            memory: (.bytes / $t.peak_bytes_per_second)} |
            all(.[$p.bound], ([.[]] | max); near($p.limit_seconds)))'
}

@test "frozen layers have no backward pass" {
    measure --set 'freeze=["conv1"]'
    json_true time.json '.layers | .[0].backward == null and
        .[3].backward.flop == .[3].forward.flop'
}

@test "of a Winograd convolution the products count" {
    requires grep -qw avx2 /proc/cpuinfo
    measure --set 'ways=nhwc odd'
    json_true time.json '.ways == "nhwc odd" and
        (.layers[0] | 4 * .forward.flop == .backward.flop)'
}

@test "bench/layers.py makes a page of it" {
    requires command -v python3
    expect 0 inspect --time --json job.json
    echo "$output" >answer.json
    printf '%s\n' '#!/bin/sh' 'cat answer.json' >ebsp
    chmod +x ebsp
    PYTHONDONTWRITEBYTECODE=1 "$EBSP_SRCDIR/bench/run" --quick --only layers
    grep -E '^\| conv1 \| 16x8x8 \| [0-9.]+ \| [0-9]+ % m' bench-results/layers.md
    json_true bench-results/layers.json '.rows[0].net == "small"'
}
