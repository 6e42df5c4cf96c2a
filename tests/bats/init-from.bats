#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Fine-tuning: a run begins with a trained model, and some layers stay as they are.
load ebsp
load jobs

setup() {
    ebsp_setup
    export XDG_CACHE_HOME=$PWD/cache
    requires command -v jq
    requires test -x /usr/bin/python3
}

# sums FILE: name and checksum of each tensor.
sums() {
    /usr/bin/python3 - "$1" <<'EOF'
import hashlib, json, struct, sys
with open(sys.argv[1], "rb") as f:
    head = json.loads(f.read(struct.unpack("<Q", f.read(8))[0]))
    data = f.read()
head.pop("__metadata__", None)
for name, t in sorted(head.items()):
    begin, end = t["data_offsets"]
    print(name, hashlib.sha256(data[begin:end]).hexdigest())
EOF
}

# kept RUN PATTERN: the tensors of these names, and no others, are the same bits at
# the end as at the start.
kept() {
    sums "$1/init.safetensors" | sort >sums-before
    sums "$1"/checkpoint-*/model.safetensors | sort >sums-after
    grep -E "$2" sums-before >sums-frozen
    comm -12 sums-before sums-after | diff sums-frozen -
}

# base_of_blobs: `base` has learned three classes; j.json has five.
base_of_blobs() {
    blobs_job three.json '.epochs = 1'
    expect 0 train three.json -q -r base
    blobs_job j.json '.data.classes = 5 | .layers[2].units = 5 | .epochs = 1'
}

# bats test_tags=extra
@test "a few photos of other classes are learned in one epoch" {
    local kind
    "$EBSP_BUILDDIR/tests/tools/photos" photos 600
    jq '.epochs = 6 | .data.size = 32 | .augment.random_resized_crop = 1' \
        "$EBSP_SRCDIR/models/photos.json" >j.json
    expect 0 train j.json -q --tune off -r base
    for kind in discs triangles; do
        mkdir -p "few/my-$kind"
        find "photos/$kind" -type f | sort | head -n 60 | while IFS= read -r file; do
            mv "$file" "few/my-$kind"
        done
    done
    set -- j.json --data few --tune off --epochs 1 --seed 2 --set data.test=0.7 \
        --set global_batch=4 --set optimizer.lr=0.01
    expect 0 train "$@" -r scratch
    # shellcheck disable=SC2154 # set by expect
    run ! grep 'initialized anew' <<<"$stderr"
    expect 0 train "$@" -r tuned --init-from base --set freeze=-1
    stderr_has "note: initialized anew, not from $PWD/base/checkpoint-"
    stderr_has ": fc (2x256, there 3x256)"
    json_true scratch/summary.json '.test_accuracy < 0.8'
    json_true tuned/summary.json '.test_accuracy > 0.9'
    kept tuned '^(conv|bn)'
    # the model says nothing of where it comes from, and is complete
    run ! grep -rF init_from tuned/checkpoint-*
    rm -r base
    expect 0 predict tuned few
}

# bats test_tags=extra
@test "frozen layers keep their bits with every policy" {
    local spec
    base_of_blobs
    for spec in bsp asp ssp:staleness=1 dssp:low=1 backup kasync:k=2 elasticbsp \
        elasticbsp:between=accumulate elasticbsp:between=local; do
        rm -rf run
        expect 0 train j.json -r run -q -n 4 --pace 1 --slow 0:3 -p "$spec" \
            --init-from base --set freeze=fc1 --set optimizer.weight_decay=0.01
        echo "$spec"
        kept run '^fc1'
    done
}

# bats test_tags=extra
@test "parameter servers, compression and TCP change nothing about it" {
    base_of_blobs
    set -- j.json -q --set init_from=base --set freeze=fc1
    expect 0 train "$@" -r run
    kept run '^fc1'
    expect 0 train "$@" -r served --servers 2
    [ "$(hash_of served)" = "$(hash_of run)" ]
    expect 0 train "$@" -r sent --transport tcp
    [ "$(hash_of sent)" = "$(hash_of run)" ]
    expect 0 train "$@" -r signs --set compress=sign
    kept signs '^fc1'
    # compressed pushes leave out what is frozen: 144 numbers of 229
    expect 0 train "$@" -r half --transport tcp --set compress=fp16
    expect 0 train "$@" -r whole --transport tcp --set compress=fp16 --set freeze=0
    [ $(($(json whole/summary.json .bytes_pushed) -
        $(json half/summary.json .bytes_pushed))) -eq $((24 * 2 * 144)) ]
    expect 0 simulate --train "$@" -n 2 --speeds 1 --json
    [ "$(jq -r ".[0].params_hash" <<<"$output")" = "$(hash_of run)" ]
}

@test "a run needs its model no more: replay, another folder, the same again" {
    local hash
    base_of_blobs
    expect 0 train j.json -q --init-from base -r run
    hash=$(hash_of run)
    rm -r base
    mkdir elsewhere
    mv run elsewhere
    expect 0 replay elsewhere/run --json
    jq_true .identical <<<"$output"
    expect 0 train elsewhere/run/job.json -q -r again
    [ "$(hash_of again)" = "$hash" ]
    # as if it had been killed before its first checkpoint
    rm -r elsewhere/run/checkpoint-* elsewhere/run/summary.json
    expect 0 train --resume elsewhere/run -q
    [ "$(hash_of elsewhere/run)" = "$hash" ]
    # later the layers are trained that were frozen
    expect 0 train --resume elsewhere/run -q --epochs 2 --set freeze=fc2
    expect 0 replay elsewhere/run --json
    jq_true '.identical and .sessions == 3' <<<"$output"
    expect 2 train --resume again --init-from elsewhere/run
    stderr_has 'init_from is for a new run'
}

# torch_file FILE: what PyTorch would save of this module, with half the precision:
# class Net: backbone = Sequential(OrderedDict(fc1=Linear(8, 16), bn1=BatchNorm1d(16)))
torch_file() {
    python3 - "$1" <<'EOF'
import json, struct, sys
tensors = {
    "backbone.bn1.bias": ("F32", [16], [0.5] * 16),
    "backbone.bn1.num_batches_tracked": ("I64", [], [7]),
    "backbone.bn1.running_mean": ("F32", [16], [0.25] * 16),
    "backbone.bn1.running_var": ("F32", [16], [4] * 16),
    "backbone.bn1.weight": ("F32", [16], [2] * 16),
    "backbone.fc1.bias": ("F16", [16], [-1] * 16),
    "backbone.fc1.weight": ("F16", [16, 8], [k / 64 for k in range(128)]),
    "head.weight": ("F64", [7, 16], [1] * 112),
}
head, data = {"__metadata__": {"format": "pt"}}, b""
for name, (kind, shape, v) in tensors.items():
    code = {"F64": "d", "F32": "f", "F16": "e", "I64": "q"}[kind]
    new = struct.pack(f"<{len(v)}{code}", *v)
    head[name] = {"dtype": kind, "shape": shape,
                  "data_offsets": [len(data), len(data) + len(new)]}
    data += new
text = json.dumps(head).encode()
with open(sys.argv[1], "wb") as f:
    f.write(struct.pack("<Q", len(text)) + text + data)
EOF
}

# bats test_tags=extra
@test "a supervised run that begins again takes the same parameters" {
    base_of_blobs
    expect 0 train j.json -q -r whole --init-from base
    hold 2
    bg log ebsp train j.json -q -r run --init-from base --supervise
    pid=$!
    held 0
    rm -r base
    kill -KILL "$(json run/coordinator.json .pid)"
    release
    finish "$pid"
    [ "$status" -eq 0 ]
    grep -q "no checkpoint yet: begins from the start" log
    [ "$(hash_of run)" = "$(hash_of whole)" ]
}

@test "a model of PyTorch, in the folder of the job" {
    mkdir jobs
    torch_file jobs/torch.safetensors
    blobs_job jobs/j.json '.epochs = 1 | .init_from = "torch.safetensors" |
        .freeze = ["*1"] |
        .layers |= .[:1] + [{"type": "batchnorm", "name": "bn1"}] + .[1:]'
    expect 0 train jobs/j.json -r run
    stderr_has 'torch.safetensors: fc2'
    stderr_has 'torch.safetensors: head.weight'
    # shellcheck disable=SC2154 # set by expect
    [ "$(grep -c note: <<<"$stderr")" -eq 2 ]
    kept run '^(fc1|bn1)'
    expect 0 export run --npz run.npz
    python3 - <<'EOF'
import struct, zipfile
with zipfile.ZipFile("run.npz") as z:
    for name, want in {"fc1.weight": [k / 64 for k in range(128)],
                       "fc1.bias": [-1] * 16, "bn1.weight": [2] * 16,
                       "bn1.running_var": [4] * 16}.items():
        data = z.read(name + ".npy")[-4 * len(want):]
        assert list(struct.unpack(f"<{len(want)}f", data)) == want, name
EOF
}

# animals FILE HEADER FORMAT KIND...: a table in which size and coat together
# tell the kind.  A KIND is "size,coat,name", and awk prints its fields by FORMAT.
animals() {
    { echo "$2" && for _ in {1..30}; do printf '%s\n' "${@:4}"; done |
        awk -F, -v OFS=, "{print $3}"; } >"$1"
}

# shellcheck disable=SC2016 # the fields are those of awk
@test "weights move with the names of classes, columns and words" {
    local known=('-1.5,fur,cat' '1.5,fur,dog' '1.5,skin,eel' '-1.5,skin,frog')
    local still=(-n 1 --tune off --epochs 1 --init-from base --set optimizer.lr=1e-30)
    animals old.csv size,coat,kind '$1, $2, $3' "${known[@]}"
    expect 0 train table --data old.csv -q -n 1 --tune off -r base
    # A new first class and a new first word push all others on.
    animals new.csv coat,size,kind '$2, $1, $3' "${known[@]}" 0.1,chitin,ant
    expect 0 train table --data new.csv -r more "${still[@]}"
    stderr_has '4 keep their rows of fc3, 1 get new ones'
    stderr_has '3 inputs keep their weights of fc1, 1 begin with zeros, 0 are gone'
    ebsp eval more --data old.csv --json | jq_true '.test_accuracy == 1'
    sed s/frog/bat/ old.csv >bat.csv
    expect 0 train table --data bat.csv -r bat "${still[@]}" --set freeze=-1
    stderr_has '3 keep their rows of fc3, 1 get new ones'
    grep -v frog old.csv >three.csv
    ebsp eval bat --data three.csv --json | jq_true '.test_accuracy == 1'
    expect 0 train table --data bat.csv --dry-run "${still[@]}" --set 'freeze=["fc3"]'
    stderr_has 'they get its outputs by number, not by name'
    sed '2,$s/$/s/' old.csv >plural.csv
    expect 0 train table --data plural.csv --dry-run "${still[@]}"
    stderr_has 'model.safetensors: fc3'
    stderr_has 'it has none of these names'
}

@test "a note says when the model has learned to read other inputs" {
    own_data table
    # shellcheck disable=SC2154 # set by own_data
    expect 0 train table "${data[@]}" -q -r base --set global_batch=2
    set -- --init-from base -r run --dry-run --set global_batch=2
    expect 0 train table "${data[@]}" "$@"
    run ! grep note: <<<"$stderr"
    sed '1s/a,b/z,b/' five.csv >renamed.csv
    expect 0 train table --data renamed.csv "$@"
    stderr_has 'note: column "z" is in the place of "a" in '
    expect 0 train table "${data[@]}" "$@" --set augment.normalize.mean=1 \
        --set augment.normalize.std=2
    stderr_has 'note: another augment.normalize than '
    stderr_has 'model.safetensors has: none'
}

@test "a note says when frozen layers have learned nothing" {
    blobs_job j.json '.epochs = 1'
    expect 0 train j.json -r random --set freeze=-1
    stderr_has 'note: frozen layers keep random values: the job has no "init_from"'
    expect 0 train j.json -r tuned --set freeze=-1 --init-from random
    run ! grep 'random values' <<<"$stderr"
    expect 0 train --resume random --set freeze=-1 --epochs 2
    run ! grep 'random values' <<<"$stderr"
}

@test "what is no model, or another one, is refused before anything starts" {
    base_of_blobs
    expect 3 train j.json --init-from absent -r run
    stderr_has '--init-from=absent: init_from: absent: no such file or folder'
    expect 3 train j.json --init-from "file://$PWD/base" -r run
    stderr_has 'expected a file or folder of this machine; fetch it first'
    printf 'PK\3\4...' >m.pt
    expect 3 train j.json --init-from m.pt -r run
    stderr_has "safetensors.torch.save_file(torch.load(\"$PWD/m.pt\""
    expect 3 train j.json --init-from '' -r run
    stderr_has 'init_from: expected a string'
    mkdir empty
    expect 5 train j.json --init-from empty -r run
    stderr_has 'there is no checkpoint in this folder'
    expect 3 train j.json --init-from base --set freeze=fc2 -r run
    stderr_has '"fc2.weight" is frozen, but '
    expect 3 train j.json --init-from base --set layers.fc1.name=first \
        --set layers.fc2.name=second --dry-run
    stderr_has 'fc1.weight 16x8, fc1.bias 16, fc2.weight 3x16, fc2.bias 3; this network has first.weight 16x8'
    [ ! -e run ]
}
