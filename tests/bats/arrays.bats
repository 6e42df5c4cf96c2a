#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Arrays of NumPy as the data of a job: their scales, and what a model keeps of them.
load ebsp

setup() {
    ebsp_setup
    python_in_path
    requires command -v jq
    requires python3 -c 'import numpy'
}

# arrays: the class in d.npz shows only in a tiny column beside a huge one.  price.npz
# has large targets, small.npz bytes from 0 to 2; x.npy has the samples of d.npz.
arrays() {
    python3 - <<'EOF'
import numpy
rng = numpy.random.default_rng(1)
y = numpy.arange(300) % 3
x = numpy.c_[(y + rng.normal(0, 0.1, 300)) / 1000, rng.normal(5e4, 1e4, 300)]
numpy.savez("d.npz", X=x, y=y)
numpy.savez("other.npz", X=x[:150], y=y[:150])
numpy.savez("price.npz", X=x, y=3 * x[:, 1] + 0.5)
numpy.savez("small.npz", X=numpy.c_[y, y * 0].astype("uint8"), y=y)
numpy.save("x.npy", x.astype("float32"))
numpy.save("y.npy", y)
EOF
}

learn() { expect 0 train table -q -n 1 --tune off -r run --data "$@"; }
has_learned() { [ "$(json run/summary.json '.test_accuracy > 0.95')" = true ]; }

@test "--data takes arrays, which are learned whatever their scales" {
    arrays
    learn d.npz
    has_learned
    expect 0 predict run x.npy --json
    [ "$(jq -r .class <<<"$output" | head -n 6 | xargs)" = '0 1 2 0 1 2' ]
    expect 0 eval run --data other.npz
    [[ $output =~ accuracy\ (9|100).*30\ samples ]]
    rm -r run
    learn small.npz
    has_learned
    expect 0 predict run small.npz --json
    [ "$(jq -r .class <<<"$output" | head -n 3 | xargs)" = '0 1 2' ]
    rm -r run
    expect 3 train table --data x.npy
    stderr_has '--set data.y=FILE'
    learn x.npy --set data.y=y.npy
    has_learned
}

# bats test_tags=extra
@test "raw arrays are standardized, too, unless their run was stored without" {
    arrays
    python3 -c 'import numpy
numpy.load("x.npy").tofile("x.bin")
numpy.load("y.npy").tofile("y.bin")'
    jq -n '{x: "x.bin", labels: "y.bin"} as $files |
        {shape: [2], classes: 3, train: $files, test: $files}' >set.json
    jq '.data = {type: "raw", path: "set.json"}' "$EBSP_SRCDIR/models/table.json" \
        >job.json
    expect 0 train job.json -q -n 1 --tune off -r run
    has_learned
    expect 0 predict run x.npy --json
    [ "$(jq -r .class <<<"$output" | head -n 6 | xargs)" = '0 1 2 0 1 2' ]
    expect 0 eval run
    [[ $output =~ accuracy\ (9|100) ]]
    expect 0 train job.json -q -n 1 -r old --epochs 1 --set data.rules=1
    run ! grep -qa deviation old/checkpoint-*/model.safetensors
}

@test "targets of arrays are predicted in their own unit" {
    arrays
    learn price.npz
    "$EBSP" predict run x.npy --json >said
    python3 -c 'import json, numpy
said = [json.loads(line)["value"] for line in open("said")]
assert numpy.abs(said - numpy.load("price.npz")["y"]).mean() < 5000'
}

@test "a run that was stored without rules goes on with plain numbers" {
    arrays
    learn d.npz --epochs 1 --set data.rules=1
    jq 'del(.data.rules)' run/job.json >old.json
    expect 0 train old.json -q -r again
    [ "$(json again/summary.json .test_loss)" = "$(json run/summary.json .test_loss)" ]
    run ! grep -qa deviation again/checkpoint-*/model.safetensors
}

# bats test_tags=extra
@test "exports standardize arrays as predict does" {
    arrays
    learn d.npz --epochs 2
    expect 0 export run --onnx net.onnx
    requires python3 -c 'import onnxruntime'
    "$EBSP" predict run x.npy --json --top 3 | jq -c '.top[].class |= tonumber' |
        "$EBSP_SRCDIR/tests/tools/export_agrees.py" onnx net.onnx x.npy
}
