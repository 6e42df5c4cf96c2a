#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# No command overwrites what it reads, or a run.
load ebsp
load jobs

setup() {
    ebsp_setup
    export XDG_CACHE_HOME=$PWD/cache
    blobs_job j.json '.epochs = 1'
    expect 0 train j.json -r run -q -n 1
    checkpoint=$(echo run/checkpoint-*)
}

# BATS keeps the messages of a command in a file here.
fingerprint() {
    find . -type f ! -path './cache/*' ! -name 'separate-stderr*' -exec cksum {} + | sort
}

# refused ARG...: the command ends with a usage error, and has changed no file.
refused() {
    local before
    before=$(fingerprint)
    expect 2 "$@"
    stderr_has 'would'
    [ "$(fingerprint)" = "$before" ]
}

@test "an export leaves its model, runs and checkpoints as they are" {
    local dir file
    mkdir one
    cp "$checkpoint/model.safetensors" one
    cp -r "$checkpoint" copy
    ln -s run link
    for dir in one ./one/ new/../one run link "$PWD/link/." "$checkpoint" copy \
        run/checkpoint-000000000999 run/best.safetensors link/init.safetensors/net; do
        refused export one/model.safetensors --hf "$dir"
        refused export one/model.safetensors --onnx fine.onnx --pytorch "$dir"
    done
    ln -s run/best.safetensors dangling
    ln -s one/model.safetensors other
    for file in other dangling link/job.json copy/state.json; do
        refused export one/model.safetensors --npz "$file"
        refused export one/model.safetensors --onnx "$file"
    done
    refused export run --npz same --onnx ./same
    refused export run --hf net --pytorch net/
    for _ in 1 2; do
        expect 0 export run --onnx run/net.onnx --pytorch run/net --npz one/a.npz
    done
}

@test "in a folder, an export replaces only an earlier one" {
    local name
    for name in config.json tokenizer.json added_tokens.json model.py model.safetensors; do
        mkdir "$name.d"
        cp j.json "$name.d/$name"
        [[ $name == *.py ]] || refused export run --hf "$name.d"
        [[ $name == *.json ]] || refused export run --pytorch "$name.d"
    done
    cp j.json named
    expect 0 export run --npz named
    expect 0 export run --onnx named
}

@test "runs and exports in a folder of data are no data" {
    local want small=(-q -n 1 --epochs 1 --set data.windows=12 --set 'input=[12]' --set layers.h.repeat=1)
    mkdir -p texts/out
    printf 'a boat by the sea. %.0s' {1..60} >texts/words
    "$EBSP_BUILDDIR/tests/tools/photos" drawn 9
    want=$(ebsp data show --json texts && ebsp data show --json drawn)
    cd texts
    expect 0 train gpt-small --data . "${small[@]}"
    mv runs/* first
    for _ in 1 2; do
        expect 0 export first --hf . --pytorch out/module --onnx net.onnx --npz out/net.npz
    done
    expect 0 train gpt-small --data . --set data.tokenizer=tokenizer.json "${small[@]}"
    expect 0 eval runs/*
    refused export runs/* --hf .
    refused export first --onnx words
    cp -r runs out ../drawn
    cd "$OLDPWD"
    [ "$(ebsp data show --json texts && ebsp data show --json drawn)" = "$want" ]
    mv texts/net.onnx texts/net
    expect 0 data show texts
    stdout_has 'net (a binary file)'
}

@test "reports, traces, pictures, benchmarks and new runs do so, too" {
    mkdir csv bench
    ln -s ../run/events.jsonl csv/pushes.csv
    refused report run --csv csv --text
    refused report run -o run/summary.json
    refused trace run -o csv/pushes.csv
    refused trace run -o "$checkpoint/../events.jsonl"
    refused ctl run invite run/best.safetensors
    refused train j.json -r run/checkpoint-000000000999
    cp j.json bench/bench.json
    refused bench bench/bench.json --virtual -o bench
    "$EBSP_BUILDDIR/tests/tools/photos" drawn 9
    refused data show drawn -o "$(find drawn -type f | head -1)"
    refused data show j.json -o j.json
    mkdir raw
    printf '\0\1' | tee raw/y >labels
    printf 12345678 | tee raw/x >raw/other
    jq -n '{shape: [1, 2, 2], type: "uint8", classes: 2, train: {x: "x", labels: "y"},
        test: {x: "other", labels: "../labels"}}' >raw/set.json
    refused data show raw/set.json -o raw/x
    refused data show raw/set.json -o labels
    for _ in 1 2; do
        expect 0 trace run
        expect 0 report run --csv run --text
        expect 0 data show drawn -o sheet.png
    done
}

@test "no command that takes a run replaces its data" {
    local name small=(-q -n 1 --epochs 1 --set data.windows=12 --set 'input=[12]' --set layers.h.repeat=1)
    mkdir texts
    printf 'a boat by the sea. %.0s' {1..60} | tee words >texts/runs.csv
    ln -s texts/runs.csv link
    expect 0 train gpt-small --data texts -r of-folder "${small[@]}"
    expect 0 train gpt-small --data words -r of-file "${small[@]}"
    for name in texts/runs.csv link; do
        refused export of-folder --onnx "$name"
        refused report run of-folder -o "$name"
        refused trace of-folder -o "$name"
    done
    refused report of-folder --csv texts --text
    refused report of-file -o words
    refused trace of-file -o words
    for _ in 1 2; do
        expect 0 export of-folder --onnx texts/net --npz texts/net.npz --hf texts/hf
        expect 0 report of-folder -o texts/report.html --csv texts/tables
        expect 0 trace of-folder -o texts/trace.json
    done
    expect 0 train --resume of-folder -q --epochs 2
}

@test "a run is not taken for a model that lies in it" {
    local want
    want=$(ebsp eval run)
    cp "$checkpoint/model.safetensors" run
    echo '{}' >run/config.json
    [ "$(ebsp eval run)" = "$want" ]
}

@test "an export does not replace the model that a job's file names as init_from" {
    local small=(-q -n 1 --epochs 1 --set data.windows=12 --set 'input=[12]')
    printf 'a boat by the sea. %.0s' {1..60} >words
    expect 0 train gpt-small --data words -r first "${small[@]}" --set layers.h.repeat=1
    mkdir jobs
    expect 0 export first --hf jobs/start
    jq 'del(.origin) | .init_from = "start"' first/job.json >jobs/tune.json
    expect 0 train jobs/tune.json -r tuned "${small[@]}"
    refused export tuned --hf jobs/start
    expect 0 train --resume tuned -q --epochs 2
    refused export tuned --hf jobs/start
    expect 0 export tuned --hf other
}
