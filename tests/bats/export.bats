#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Trained networks in the formats of other programs.
# shellcheck disable=SC2154 # stderr is set by expect
load ebsp
load python
load jobs

setup() {
    ebsp_setup
    python_in_path
    requires command -v jq
}

# A network with a layer of each type, and what each can be told.  Some layers have
# names that mean something else in ONNX or PyTorch.
all_layers() {
    cat <<'EOF'
{"input": [1, 28, 28], "layers": [
   {"type": "conv2d", "filters": 8, "kernel": [3, 5], "padding": "same", "stride": 2},
   {"type": "lrn", "size": 3, "alpha": 0.1, "k": 2},
   {"type": "lrn", "alpha": 0, "k": 1.5, "name": "training"},
   {"type": "lrn", "beta": 0, "name": "values"},
   {"type": "gelu", "name": "conv1.weight"},
   {"type": "conv2d", "filters": 8, "kernel": 3, "padding": 2, "dilation": 2,
    "groups": 2, "bias": false},
   {"type": "batchnorm", "name": "forward"},
   {"type": "leaky_relu", "slope": 0.2, "name": "a"},
   {"type": "maxpool", "kernel": 3, "stride": 1, "padding": 1, "name": "b"},
   {"type": "add", "input": ["a", "b"]},
   {"type": "groupnorm", "groups": 4, "name": "probabilities"},
   {"type": "gelu", "approximate": "tanh"},
   {"type": "avgpool", "kernel": 3, "stride": 2, "padding": 1, "count_include_pad": false},
   {"type": "avgpool", "kernel": 2, "stride": 1, "padding": 1},
   {"type": "conv2d", "filters": 16, "kernel": 3},
   {"type": "relu"},
   {"type": "flatten", "name": "flat"},
   {"type": "global_avgpool", "input": "relu1", "name": "mean"},
   {"type": "dense", "input": "flat", "units": 16},
   {"type": "add", "input": ["fc1", "mean"]},
   {"type": "tanh"},
   {"type": "dropout"},
   {"type": "groupnorm", "groups": 8, "name": "training..told"},
   {"type": "batchnorm"},
   {"type": "silu", "beta": 1.702},
   {"type": "mish"},
   {"type": "prelu"},
   {"type": "xielu"},
   {"type": "hardswish"},
   {"type": "relu2"},
   {"type": "gelu10"},
   {"type": "relu6"},
   {"type": "sqrtsoftplus"},
   {"type": "laplace"},
   {"type": "sigmoid"},
   {"type": "dense", "units": 10, "name": "logits"},
   {"type": "softmax_cross_entropy"}],
 "data": {"type": "digits", "train": 600, "test": 100},
 "augment": {"normalize": {"mean": 0.2, "std": 0.4}},
 "batch": 20, "epochs": 2, "workers": 1, "optimizer": {"type": "adam", "lr": 0.003}}
EOF
}

# export_all: `run` has learned with every type of layer; x.npy has other samples,
# predictions what ebsp says about them.
export_all() {
    all_layers >j.json
    # those of the schema, but for the other loss and those of export_gpt
    jq -rs '["mse", (.. | .layers? // empty)[].type // empty] | unique[]' j.json \
        "$EBSP_SRCDIR/models/gpt-small.json" >types
    jq -r '[."$defs".layer.oneOf[]."$ref" | ltrimstr("#/$defs/")] | unique[]' \
        "$EBSP_SRCDIR/models/ebsp-job.schema.json" | diff types -
    expect 0 train j.json -q --tune off -r run
    expect 0 export run --onnx net.onnx --pytorch net
}

# agrees PROGRAM MODEL: it computes what ebsp predict says.
agrees() {
    python3 -c 'import numpy
numpy.save("x.npy", numpy.random.default_rng(1).integers(0, 256, (100, 28, 28), "uint8"))'
    "$EBSP" predict run x.npy --json --top 10 |
        "$EBSP_SRCDIR/tests/tools/export_agrees.py" "$@" x.npy
}

@test "ONNX Runtime computes what ebsp predict says, with every type of layer" {
    export_all
    requires python3 -c 'import onnxruntime'
    agrees onnx net.onnx
}

# bats test_tags=extra
@test "PyTorch computes what ebsp predict says, with every type of layer" {
    export_all
    needs numpy
    needs torch
    agrees pytorch net
}

@test "ebsp reads its ONNX and .npz files, with every type of layer" {
    local model want
    export_all
    expect 0 export run --npz arrays
    want=$(ebsp eval run --json | jq_true .test_loss)
    for model in net.onnx arrays; do
        [ "$(ebsp eval $model --json | jq_true .test_loss)" = "$want" ]
        expect 0 inspect $model
        expect 0 train j.json --init-from $model --set distill.teacher=$model --dry-run
        [[ $stderr != *note:* ]]
        expect 0 export $model --onnx again.onnx --npz again.npz --pytorch again
        cmp net.onnx again.onnx
        cmp arrays again.npz
        head -c -100 $model >short
        expect 3 eval short
        stderr_has truncated
    done
    sed s/ebsp_job/some_key/ net.onnx >foreign
    expect 3 train j.json --init-from foreign
    stderr_has 'foreign: this ONNX file has no job in its metadata'
}

# export_gpt TOKENIZER OPTION...: `run` has learned a sentence; one of its dense
# layers has PyTorch's layout and no bias, and its second attention half the usual scale.
export_gpt() {
    for _ in {1..60}; do printf 'The quick brown fox jumps over a lazy dog. '; done >t.txt
    XDG_CACHE_HOME=$PWD/cache expect 0 train gpt-small --data t.txt -r run -q -n 1 \
        --epochs 1 --set data.windows=600 --set data.tokenizer="$1" \
        --set 'input=[24]' --set layers.h.repeat=2 --set optimizer.lr=0.003 \
        --set layers.h.1.attn.heads.scale=0.08838834764831845 \
        --set layers.h.1.attn.c_proj.transposed=false \
        --set layers.h.1.attn.c_proj.bias=false
    expect 0 export run "${@:2}"
}

# continues_alike PROGRAM MODEL: it finds the tokens that ebsp generate finds.
continues_alike() {
    "$EBSP" generate run 'The q' --tokens 15 --top-k 1 >said
    PYTHONDONTWRITEBYTECODE=1 "${python:-python3}" \
        "$EBSP_SRCDIR/tests/tools/gpt_agrees.py" "$@" 'The q' <said
}

# bats test_tags=extra
@test "ONNX Runtime continues a text as ebsp generate does" {
    export_gpt bytes --onnx net.onnx
    requires python3 -c 'import onnxruntime'
    continues_alike onnx net.onnx
}

# bats test_tags=extra
@test "PyTorch continues a text as ebsp generate does" {
    requires python3 -c 'import importlib.util as u; assert u.find_spec("torch")'
    export_gpt bytes --pytorch net
    continues_alike pytorch net
    [[ $(python3 net/model.py 'The q') == "$(<said)"* ]]
}

# bats test_tags=slow
@test "transformers continues a text as ebsp generate does" {
    local tokenizer
    need_newest_python
    for tokenizer in characters bytes; do
        rm -rf run net
        export_gpt "$tokenizer" --hf net
        continues_alike hf net
    done
}

@test "--hf names the first layer that GPT-2 does not have" {
    blobs_job j.json
    expect 0 train j.json -q -r run
    expect 3 export run --hf net
    stderr_has 'no GPT-2: expected an embedding at the layer "fc1"'
    [ ! -e net ]
}

# answers_alike INPUT...: net/model.py names the classes that ebsp predict names, with
# the same probabilities but for rounding.
answers_alike() {
    "$EBSP" predict run "$@" --json | jq -r '"\(.class) \(100 * .probability)"' >want
    python3 net/model.py "$@" >have
    [ "$(wc -l <have)" = "$(wc -l <want)" ]
    paste -d ' ' have want |
        awk '$2 != $4 || ($3 - $5) ^ 2 > 1e-4 {print; bad = 1} END {exit bad}'
}

# bats test_tags=extra
@test "model.py reads photos and arrays as ebsp predict does" {
    requires python3 -c 'import PIL, numpy, importlib.util as u; assert u.find_spec("torch")'
    python3 "$EBSP_SRCDIR/tests/tools/odd_photos.py" .
    python3 -c 'import numpy
numpy.savez("x.npz", numpy.arange(3), numpy.arange(576, dtype="uint8").reshape(2, 8, 12, 3))'
    # A linear network that has hardly learned answers to every pixel.
    jq -n '{layers: [{type: "dense", units: 2}, {type: "softmax_cross_entropy"}],
        data: {type: "images", path: "deep", size: [8, 12]}, batch: 4, workers: 1,
        optimizer: {lr: 1e-6}}' >j.json
    XDG_CACHE_HOME=$PWD/cache expect 0 train j.json -q -r run
    expect 0 export run --pytorch net
    answers_alike odd x.npz
}

# bats test_tags=extra
@test "model.py reads tables as ebsp predict does, or names the cell" {
    local i
    requires python3 -c 'import importlib.util as u; assert u.find_spec("torch")'
    echo day,hour,price,ok,kind >t.csv
    for i in {10..29}; do
        echo "2021-02-$((10 + i % 9)),$((i % 7)):30,$((i % 11)).25,$((i % 3))ж,k$((i % 2))"
    done >>t.csv
    expect 0 train table --data t.csv --set data.missing=-999 -q -n 1 --epochs 1 -r run
    expect 0 export run --pytorch net
    printf '%s\n' 'ok;price;day;hour' '1Ж;2,5;26.02.2021;6:30 PM' 'NA;2,125;2021-02;' \
        '2ж;-999;2021-02-11T18:00:00Z;03:00:10' 'new;50%;Feb 3, 2021;NA' \
        '0ж;-1,5 €;2021-W07;1:00' >new.csv
    answers_alike new.csv
    run ! python3 net/model.py day=tomorrow
    [[ $output == *'column "day": "tomorrow": expected a date like 2024-12-31' ]]
    printf '%s\n' day,hour,price,ok 44253,1:00,2.5,1ж >serial.csv
    run ! python3 net/model.py serial.csv
    [[ $output == *'column "day": "44253": expected a date like 2024-12-31' ]]
}

@test "the module for PyTorch is Python, and nobody's folders are in it" {
    requires python3 -c ''
    blobs_job j.json
    expect 0 train j.json -q -r run
    expect 0 export run --pytorch made/net
    python3 -m py_compile made/net/model.py
    cmp run/checkpoint-*/model.safetensors made/net/model.safetensors
    run ! grep -rF "$PWD" made
}

@test "a .npz has every tensor of the model, bit for bit" {
    requires python3 -c ''
    blobs_job j.json
    expect 0 train j.json -q -r run
    expect 0 export run --npz net.npz
    python3 - run/checkpoint-*/model.safetensors net.npz <<'EOF'
import json, struct, sys, zipfile
with open(sys.argv[1], "rb") as f:
    head = json.loads(f.read(struct.unpack("<Q", f.read(8))[0]))
    data = f.read()
head.pop("__metadata__")
with zipfile.ZipFile(sys.argv[2]) as z:
    assert z.testzip() is None
    assert sorted(z.namelist()) == sorted(name + ".npy" for name in head)
    for name, entry in head.items():
        array = z.read(name + ".npy")
        n = 10 + struct.unpack("<H", array[8:10])[0]
        said = eval(array[10:n])
        assert n % 64 == 0 and said["descr"] == "<f4", said
        assert list(said["shape"]) == entry["shape"], said
        begin, end = entry["data_offsets"]
        assert array[n:] == data[begin:end], name
assert head
EOF
}

@test "export says what is missing" {
    blobs_job j.json
    expect 2 export j.json
    stderr_has 'expected --onnx, --npz or --pytorch'
    expect 3 export j.json --onnx net.onnx
    stderr_has 'a job has no parameters'
    expect 0 train j.json -q -r run
    expect 5 export run --onnx absent/net.onnx
    [ ! -e net.onnx ]
}
