#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# "distill" and "robust" of a job.  tests/unit/test_losses.c checks their gradients.
# shellcheck disable=SC2154 # the variables of the files that are loaded
load ebsp
load jobs
load program
load join
use_quick_kernels

setup() {
    program_setup
    export XDG_CACHE_HOME=$PWD/cache
    blobs_job j.json '.epochs = 1'
}

# The run `large`, with other layers than j.json.
train_teacher() { expect 0 train j.json -q -r large -n 1 --set layers.fc1.units=40; }

# The bits that a job reaches in virtual time.
reached() { ebsp simulate --train "$@" -n 2 --speeds 1 --json -q | jq -r '.. | .params_hash? // empty'; }

# 3000 rows.  The trait agrees with the label in all but each tenth one.  A network
# that trusts it gets half of the others right, and one that ignores it three quarters.
make_table() {
    perl -e 'srand 1; print "a,trait,kind,label\n";
        for (1 .. 3000) {
            $y = $_ % 2; $h = $_ % 20 < 2 ? 1 - $y : $y;
            printf "%.3f,%d,g%d%d,c%d\n", $y + 2 * rand, $h, $y, $h, $y;
        }' >t.csv
    blobs_job t.json 'del(.input) | .layers[2].units = 2 | .batch = 100 | .data = {
        type: "csv", path: "t.csv", test: 0.4, groups: "kind", columns: {kind: "ignore"}}'
}

@test "a run keeps its teacher, and resumes and replays when that is gone" {
    train_teacher
    [ "$(reached j.json --set distill.teacher=large --set distill.weight=0)" = "$(reached j.json)" ]
    expect 0 train j.json -q -r run --set distill.teacher=large
    [ "$(hash_of run)" = "$(reached j.json --set distill.teacher=large)" ]
    [ "$(hash_of run)" != "$(reached j.json)" ]
    [ ! -e cache/ebsp/data ] # workers on this machine read the copy
    rm -r large
    mv run moved
    expect 0 train --resume moved -q --epochs 2
    replays_exactly moved
    expect 0 eval moved
    run ! grep -q teacher moved/checkpoint-*/model.safetensors

    printf x | dd of="$(echo moved/teacher-*)" bs=1 seek=2500 conv=notrunc status=none
    expect 3 train --resume moved -q --epochs 3
    stderr_has "damaged: it has another checksum than its name"
}

@test "a joiner is sent data and teacher, and computes what a local worker does" {
    train_teacher
    invite train j.json -n 2 --set distill.teacher=large
    joiner a invitation -n 2
    completes a
    [ "$(hash_of run)" = "$(reached j.json --set distill.teacher=large)" ]
    sum=$(json run/job.json .distill.teacher | tr -d '\n' | cut -c 9-24)
    cmp "run/teacher-$sum.safetensors" "$(find cache/ebsp/joined -name "$sum")"
}

@test "a teacher that does not suit the job is refused before the start" {
    train_teacher
    set -- train j.json -q -r run --set distill.teacher=large
    expect 3 "$@" --set distill.teacher=absent
    stderr_has "absent: no such file or folder"
    expect 3 "$@" --set data.classes=4 --set layers.fc2.units=4
    stderr_has "has the input 8 and 3 outputs, expected 8 and 4"
    expect 3 "$@" --set layers.loss.type=mse
    stderr_has "has another loss than the job"
    expect 3 "$@" --set 'augment.normalize={"mean": 1, "std": 2}'
    stderr_has "another augment.normalize"
    [ ! -e run ]
}

@test "a teacher is refused a table that is standardized to other units" {
    make_table
    expect 0 train t.json -q -r large -n 1
    head -n 1000 t.csv >part.csv
    expect 0 train t.json --dry-run --data part.csv --set distill.teacher=large
    perl -pe 's/^([\d.]+)/$1 + 5/e' t.csv >shifted.csv
    expect 3 train t.json --dry-run --data shifted.csv --set distill.teacher=large
    stderr_has 'has learned column "a" with the mean 1.5'
    expect 3 train t.json --dry-run --set data.groups=a
    stderr_has 'column "a" has more than 256 groups'
}

@test "a language model that is its own teacher stays as it is" {
    perl -e 'print "the quick brown fox jumps over the lazy dog. " x 60' >t.txt
    blobs_job t.json '.input = [16] | .epochs = 1 | .workers = 1 | .optimizer = {lr: 0.1} |
        .data = {type: "text", path: "t.txt"} | .layers = [
        {type: "embedding", tokens: "classes", units: 12}, {type: "attention", heads: 1},
        {type: "dense", units: "classes"}, {type: "softmax_cross_entropy"}]'
    expect 0 train t.json -q -r first
    set -- t.json -q --init-from first --set distill.teacher=first
    expect 0 train "$@" -r same --set distill.weight=1 --set robust.type=kl
    [ "$(hash_of same)" = "$(hash_of first)" ]
    expect 0 train "$@" -r other
    json_true other/summary.json ".test_loss < $(json first/summary.json .test_loss)"
}

@test "group weights help the worst group of a table, and choose the best model" {
    make_table
    worst() { ebsp simulate --train t.json --set epochs=10 "$@" -n 2 --speeds 1 --json -q |
        jq '.. | .test_worst? // empty'; }
    jq_true -n "$(worst --set robust.type=group --set robust.rate=0.02) > $(worst) + 0.1"

    expect 0 train t.json -r run --set robust.type=group --set best_by=worst \
        --set early_stopping=9
    stdout_has "test accuracy of the worst group"
    best=$(jq -s '[.[] | select(.event == "eval") | .worst] | max' run/events.jsonl)
    json_true run/summary.json "(.test_worst - $best | fabs) < 1e-6"
    expect 0 eval run --json
    jq_true "(.test_worst - $best | fabs) < 1e-6 and .test_worst < .test_accuracy" <<<"$output"
    cut -d, -f 1,2,4 t.csv >other.csv
    expect 0 eval run --data other.csv --all --json
    jq_true 'has("test_worst") | not' <<<"$output"
    expect 3 train t.json -q --set data.groups=sort
    stderr_has 'no column "sort" with the groups'
}

@test "arrays have groups, also for a worker that is sent them" {
    requires /usr/bin/python3 -c 'import numpy'
    /usr/bin/python3 -c 'import numpy as np
r = np.random.default_rng(1)
y = np.arange(90) % 3
x = r.normal(size=(90, 8)) + 4 * np.eye(8)[y]
g = np.arange(90) >= 80
np.savez("a.npz", x=x, y=y, g=g, short=g[1:], test_x=x, test_y=(y + g) % 3, test_g=g)'
    blobs_job a.json '.robust.type = "group" |
        .data = {type: "npy", path: "a.npz", groups: "g", test_groups: "test_g"}'
    invite train a.json -n 1
    joiner a invitation
    completes a
    # The test labels of the small group are wrong.
    json_true run/summary.json '.test_worst < 0.3 and .test_accuracy > 0.7'
    replays_exactly run
    expect 3 train a.json -q --set data.groups=short
    stderr_has "89 groups, expected one for each of the 90 samples"
    expect 3 train a.json -q --set data.groups=absent
    stderr_has 'no array "absent" with the groups'
}

# bats test_tags=extra
@test "the adversary is trained and saved, but not exported" {
    # The gradients are long enough to travel in pieces.
    set -- j.json --set robust.type=adversary --set layers.fc1.units=30000 \
        --set optimizer.lr=0.001 --set data.limit_train=80
    expect 0 train "$@" -q -r run --transport tcp
    expect 0 train --resume run -q --epochs 2
    replays_exactly run
    grep -q robust.fc1.weight run/checkpoint-*/model.safetensors
    expect 0 eval run
    stdout_has "worst group"
    expect 0 export run --npz m.npz --onnx m.onnx --pytorch torch
    grep -q fc1.weight torch/model.safetensors
    run ! grep -q robust.fc1 m.npz m.onnx torch/*
    expect 3 train "$@" -q -p subnet
    stderr_has "which the policy's subnets lack"
}

@test "a step of RP-DRO is that of the paper's formula in NumPy" {
    requires /usr/bin/python3 -c 'import numpy'
    /usr/bin/python3 -c 'import numpy
x = numpy.random.default_rng(1).normal(size=(12, 8)).astype("f4")
y = numpy.arange(12) % 3
numpy.savez("d.npz", x_train=x, y_train=y, x_test=x, y_test=y)'
    blobs_job r.json '.layers |= .[2:] | .batch = 12 | .workers = 1 | .epochs = 1 |
        .data = {type: "npy", path: "d.npz", standardize: false} |
        .optimizer = {type: "sgd", lr: 0.5, momentum: 0} |
        .robust = {type: "adversary", temperature: 0.3, rate: 2}'
    expect 0 train r.json -q -r one
    expect 0 train r.json -q -r two --epochs 2
    /usr/bin/python3 - {one,two}/checkpoint-*/model.safetensors <<'EOF'
import json, sys
import numpy as np

def load(path):  # the weights with the bias as a further column: model, adversary
    raw = open(path, "rb").read()
    n = int.from_bytes(raw[:8], "little")
    head = json.loads(raw[8:8 + n])
    get = lambda k: np.frombuffer(raw[8 + n:][slice(*head[k]["data_offsets"])], "f4").reshape(3, -1)
    return np.array([np.hstack([get(p + "fc2.weight"), get(p + "fc2.bias")]) for p in ("", "robust.")], float)

d = np.load("d.npz")
x, label = np.c_[d["x_train"], np.ones(12)], (np.arange(12), d["y_train"])

def game(w):  # the model descends this, and the adversary ascends it
    z, r = x @ w[0].T, np.exp((x @ w[1].T)[label])
    loss, r = np.log(np.exp(z).sum(1)) - z[label], r / r.mean()
    return np.mean(r * loss) - 0.3 * np.mean(r * np.log(r))

before, after = load(sys.argv[1]), load(sys.argv[-1])
steps = 1e-6 * np.eye(before.size).reshape(-1, *before.shape)
slope = np.reshape([(game(before + h) - game(before - h)) / 2e-6 for h in steps], before.shape)
want = 0.5 * slope * [[[-1]], [[2]]]
assert abs(want).max(axis=(1, 2)).min() > 0.01, want
np.testing.assert_allclose(after - before, want, atol=1e-5)  # float32
EOF
}
