#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# The manual (ebsp-job(5), ebsp-layers(5), ebsp-data(5)), the JSON Schema and the
# program say the same about jobs.
# shellcheck disable=SC2016 # jq has variables of its own, Markdown backquotes
load ebsp
load jobs
use_quick_kernels

setup() {
    ebsp_setup
    man=$EBSP_SRCDIR/man
    pages=("$man"/ebsp-{job,layers,data}.5.pod)
    models=$EBSP_SRCDIR/models
    schema=$models/ebsp-job.schema.json
}

job_keys() { "$EBSP_SRCDIR/tests/bats/job-keys" "$@"; }

# --- keys ------------------------------------------------------------------

@test "the pages have the keys of the parser's tables" {
    job_keys program "$EBSP" >parser
    [ "$(wc -l <parser)" -gt 150 ]
    job_keys page "${pages[@]}" | cut -d ' ' -f 1,2 | diff parser -
}

@test "the schema has the keys that the parser's tables have" {
    job_keys program "$EBSP" >parser
    job_keys schema "$schema" | cut -d ' ' -f 1,2 | diff parser -
}

@test "the error for a key in the wrong place names the right one" {
    job_keys program "$EBSP" | sed -nE '/^(job |layer:|init:|group )/d
        /^outer:/{/scaled/!d}
        s/^normalize /augment.normalize./; s/:[^ ]*//; s/ /./; p' | LC_ALL=C sort -u |
        diff - <(sed -n 's/^    {"\(.*\)", KEY_INNER.*/\1/p' "$EBSP_SRCDIR/src/core/job/keys.c")
    blobs_job j.json '.lr = 1'
    expect 3 inspect j.json
    stderr_has 'unknown key, did you mean "optimizer.lr"?'
    blobs_job j.json '.optimizer.batch = 1'
    expect 3 inspect j.json
    stderr_has 'unknown key, did you mean "batch"?'
}

@test "pages and schema have the same types, ranges and defaults" {
    diff <(job_keys page "${pages[@]}") <(job_keys schema "$schema")
}

# Jobs at every limit of the schema and beyond it, without what is required,
# with words that are none; see job-keys.
@test "the program has the ranges and words of the schema" {
    local file what words said status failed=0 n=0
    mkdir cases
    job_keys cases "$schema" cases | grep -v ^left- >index
    sed 's|^|cases/|' index | "$EBSP_BUILDDIR/tests/tools/each" inspect >answers
    while IFS=$'\t' read -r file what words &&
        IFS=$'\t' read -r status said <&5; do
        n=$((n + 1))
        if [[ $file == bad-* ]]; then
            [[ $status -eq 3 && $said =~ $words ]] && continue
            echo "$what: expected '$words', got $status: '$said'"
        else
            [[ $said =~ $words ]] || continue
            echo "$what: $said"
        fi
        failed=1
    done <index 5<answers
    [ "$failed" -eq 0 ]
    [ "$n" -gt 400 ]
    [ "$n" -eq "$(wc -l <answers)" ]
}

# What training reaches, to the bit.
reached() {
    "$EBSP" simulate --train "$1" -n 2 --speeds 1 --json -q |
        grep -E '"(params_hash|test_loss)"'
}

# bats test_tags=heavy,extra
@test "to write a default is to leave it out" {
    local file what words left n=0
    mkdir cases
    job_keys cases "$schema" cases >index
    while IFS=$'\t' read -r file what words; do
        [[ $file == left-* ]] || continue
        if [ "$words" = out ]; then
            left=$(reached "cases/$file")
            continue
        fi
        [ -n "$left" ]
        [ "$(reached "cases/$file")" = "$left" ] || {
            echo "$what: not the default" && return 1
        }
        n=$((n + 1))
    done <index
    [ "$n" -gt 30 ]
}

@test "the defaults of the job itself are those that a run writes down" {
    local key value
    blobs_job j.json 'del(.epochs, .workers, .policy)'
    expect 0 train j.json -r run -q
    json run/job.json '.origin | to_entries[] | select(.value == "default" and
        .key != "data_dir") | .key' >keys
    [ "$(wc -l <keys)" -eq 14 ]
    while read -r key; do
        value=$(json run/job.json ".$key")
        job_keys page "${pages[@]}" | grep -q "^job $key .* default $value$" || {
            echo "default of $key is $value" && return 1
        }
    done <keys
}

@test "layers without a name get the prefix on the page" {
    local type prefix n=0
    while read -r type prefix; do
        n=$((n + 1))
        quick_jq -n --arg type "$type" '
            ({dense: {units: 4}, conv2d: {filters: 4, kernel: 3},
             maxpool: {kernel: 2}, avgpool: {kernel: 2},
             embedding: {tokens: 4, units: 3}, attention: {heads: 1},
             groupnorm: {groups: 2}, add: {input: ["c", "a"]}}[$type]
            + {type: $type}) as $l | ($type | test("cross|mse")) as $loss |
            {input: [4, 8, 8], data: {type: "blobs"}, batch: 1,
             optimizer: {lr: 1}, layers: [
                {type: "relu", name: "a"},
                {type: "relu", name: "b", input: "input"},
                {type: "add", name: "c", input: ["a", "b"]},
                (if $loss then empty else $l end),
                {type: "dense", name: "d", units: 4},
                (if $loss then $l else {type: "mse", name: "e"} end)]} |
            if $type | test("embedding|attention|layernorm") then
                .input = [4] | .layers = [
                {type: "embedding", tokens: 4, units: 3},
                (if $type == "embedding" then empty else $l end),
                .layers[4], {type: "softmax_cross_entropy"}]
            else . end' >j.json
        expect 0 inspect j.json || { echo "$stderr" && return 1; }
        # "add", "dense" and "relu" exist already
        grep -qE "^${prefix}[1-3] +$type " <<<"$output" || {
            echo "$output" && return 1
        }
    done < <(perl -00 -ne '
        s/\s+/ /g;
        $type = $1 if /^=head2 (\w+)/;
        print "$type $1\n" if $type && /Prefix C<(\w+)>/' "$man/ebsp-layers.5.pod")
    [ "$n" -eq "$(job_keys page "${pages[@]}" | grep -c '^layer:[a-z0-9_]* type')" ]
}

# --- examples --------------------------------------------------------------

# Every JSON text of the pages into a file of its own.
examples() {
    perl -00 -ne '
        if (!/^ /) {
            close $out if $out;
            undef $out;
        } elsif (!$out && /^ +[{"]/) {
            open $out, ">", sprintf("example-%02d.json", ++$n) or die;
        }
        print $out $_ if $out;' "${pages[@]}"
}

@test "the jobs among the examples are jobs, and their excerpts fit into one" {
    requires command -v jq
    local file n=0
    examples
    blobs_job base.json
    for file in example-*.json; do
        if grep -q '^ *"' <(head -n 1 "$file"); then
            (echo '{' && cat "$file" && echo '}') >excerpt.json
            quick_jq -s '.[0] + .[1] | if .data.type == "cifar10" then
                .layers[2].units = 10 else . end' base.json excerpt.json >"$file"
        fi
        jq_true .layers "$file" >/dev/null || continue # describes raw arrays
        n=$((n + 1))
        expect 0 inspect "$file"
        expect 0 train --dry-run "$file"
        [ -z "$stderr" ] || [ "$(quick_jq -r .data.type "$file")" = cifar10 ]
    done
    [ "$n" -ge 8 ]
}

@test "the residual network of the examples trains" {
    requires command -v jq
    local file
    examples
    for file in example-*.json; do
        [ "$(quick_jq -r '.name?' "$file" 2>/dev/null)" = residual ] || continue
        expect 0 train "$file" -r run -q --set data.train=128 --set data.test=64
        json_true run/summary.json '.status == "done" and .samples == 256'
        return
    done
    false
}

@test "raw arrays are read as the page describes them" {
    requires command -v jq
    local file n=0 numbers bytes targets
    examples
    for file in example-*.json; do
        jq_true .train.x "$file" >/dev/null 2>&1 || continue
        n=$((n + 1))
        numbers=$(quick_jq '.shape | reduce .[] as $d (1; . * $d)' "$file")
        bytes=$(quick_jq 'if .type == "uint8" then 1 else 4 end' "$file")
        targets=$(quick_jq '.n_targets // 0' "$file")
        for split in train test; do
            truncate -s $((20 * numbers * bytes)) \
                "$(quick_jq -r ".$split.x" "$file")"
            truncate -s $((20 * (targets ? 4 * targets : 1))) \
                "$(quick_jq -r ".$split | .labels // .targets" "$file")"
        done
        quick_jq --arg file "$file" '{input: .shape, layers: [
            {type: "dense", units: (.classes // .n_targets)},
            {type: (if .classes then "softmax_cross_entropy" else "mse" end)}],
            data: {type: "raw", path: $file}, batch: 10,
            optimizer: {lr: 0.1}}' "$file" >job.json
        expect 0 train job.json -n 1 -q -r "run$n"
        json_true "run$n/summary.json" '.samples == 20'
    done
    [ "$n" -eq 2 ]
    # every key of the header is documented
    perl -ne 'print if /^=head2 raw/ .. /^=head2 blobs/' "$man/ebsp-data.5.pod" >section
    for file in shape type classes n_targets train test x labels targets; do
        grep -q "C<$file>" section
    done
}

@test "errors look as the page shows them" {
    requires command -v jq
    jq '.layers[0].kernel = 50' "$models/lenet5-digits.json" >net.json
    expect 3 inspect net.json
    stderr_has 'layers[0].kernel: kernel 50x50 larger than input 28x28'
    [[ $stderr =~ net\.json:[0-9]+:[0-9]+: ]]
    jq '.layers[0].filter = 2' "$models/lenet5-digits.json" >net.json
    expect 3 inspect net.json
    stderr_has 'layers[0].filter: unknown key, did you mean "filters"?'
    expect 3 train --dry-run "$models/lenet5-digits.json" \
        --set 'layers[3].kernel=30'
    stderr_has "--set layers[3].kernel=30: layers[3].kernel: kernel 30x30"
    printf '{"batch": 1, "batch": 2}' >net.json
    expect 3 inspect net.json
    stderr_has 'net.json:1:'
    jq '.augment.flop = true' "$models/lenet5-mnist.json" >net.json
    expect 3 inspect net.json
    stderr_has 'augment.flop: unknown key'
    cp "$models/lenet5-mnist.json" .
    expect 3 train lenet5-mnist.json
    stderr_has 'data.path: no "mnist/train-images-idx3-ubyte" in '
    stderr_has '(see --data, --data-dir)'
}

# --- numbers on the page
# --------------------------------------------------------

# The learning rates of the updates of a run, one a line.
rates() { jq -r 'select(.event == "commit") | .lr' "$1/events.jsonl"; }

@test "a schedule follows the samples at the end of each update" {
    # 24 updates of 20 samples in an epoch
    blobs_job j.json '.schedule = {"type": "step", "milestones": [1, 3],
        "warmup": 0.5} | .workers = 1 | .optimizer.lr = 1'
    expect 0 train j.json -r run -q
    rates run | awk '{
        e = NR / 24
        want = (e < 0.5 ? e / 0.5 : 1) * (e > 3 ? 0.01 : e > 1 ? 0.1 : 1)
        if ($1 < want - 1e-9 || $1 > want + 1e-9) exit 1
    } END { exit NR != 96 }'
    blobs_job j.json '.schedule = {"type": "cosine", "min_factor": 0.2,
        "warmup": 1} | .workers = 2 | .optimizer.lr = 1'
    expect 0 train j.json -r run2 -q
    rates run2 | awk '{
        e = NR / 12
        t = (e - 1) / 3
        want = e < 1 ? e : 0.2 + 0.8 * (1 + cos(3.14159265358979 * t)) / 2
        if ($1 < want - 1e-9 || $1 > want + 1e-9) exit 1
    } END { exit NR != 48 }'
}

@test "lr_scaling counts the pushes of an update" {
    local how
    for how in none linear sqrt; do
        blobs_job j.json ".lr_scaling = \"$how\" | .workers = 4 | .epochs = 1 |
            .optimizer.lr = 1"
        expect 0 train j.json -r "$how" -q
    done
    [ "$(rates none | sort -u)" = 1 ]
    [ "$(rates linear | sort -u)" = 4 ]
    [ "$(rates sqrt | sort -u)" = 2 ]
    # a sum counts as one
    blobs_job j.json '.lr_scaling = "linear" | .epochs = 1 | .optimizer.lr = 1'
    expect 0 train j.json -r sum -q -n 4 -p elasticbsp:between=accumulate
    [ "$(rates sum | sort -u)" = 1 ]
}

@test "global_batch is shared by the workers, and the rate follows the samples" {
    local n
    for n in 1 3 8; do # 480 samples an epoch
        blobs_job j.json "del(.batch) | .global_batch = 40 | .workers = $n |
            .epochs = 1 | .optimizer.lr = 1"
        expect 0 train j.json -r "run$n" -q
    done
    [ "$(rates run1 | sort -u) $(rates run1 | wc -l)" = "1 12" ]
    [ "$(json run3/job.json .batch)" = 14 ] # rounded up: 42 samples an update
    [ "$(rates run3 | head -n 11 | sort -u)" = 1.05 ]
    [ "$(rates run8 | sort -u) $(rates run8 | wc -l)" = "1 12" ]
    # without waiting each worker's share is an update
    expect 0 train j.json -r asp -q -p asp -n 4
    [ "$(rates asp | sort -u) $(rates asp | wc -l)" = "0.25 48" ]
    # a mini-batch by option: the rate is that of one from each of 8 workers
    expect 0 train j.json -r set -q --set batch=20 -n 2
    [ "$(json set/job.json '"\(.batch) \(.global_batch)"')" = "20 160" ]
    [ "$(rates set | sort -u)" = 0.25 ]
    # the job of a run takes its workers' share anew
    expect 0 train run8/job.json -r again -q -n 2
    [ "$(json again/job.json .batch)" = 20 ]
    [ "$(rates again | sort -u)" = 1 ]
    blobs_job j.json 'del(.batch)'
    expect 3 train j.json --dry-run
    stderr_has global_batch
}

@test "a note when more workers mean fewer updates" {
    blobs_job j.json '.epochs = 1'
    expect 0 train j.json
    [[ $stderr != *global_batch* ]]
    expect 0 train j.json -n 3
    stderr_has 'up to 3 times fewer updates'
    stderr_has '"global_batch": 20'
    blobs_job j.json 'del(.batch) | .global_batch = 2 | .epochs = 1'
    expect 0 train j.json -n 3
    stderr_has 'has 1.5 times the samples'
}

@test "progress counts samples, or each update as a round of all workers" {
    local how
    for how in samples updates; do
        blobs_job j.json ".progress = \"$how\" | .epochs = 2 | .workers = 2 |
            .optimizer.lr = 1 | .schedule = {\"type\": \"step\",
            \"milestones\": [1]}"
        expect 0 train j.json -r "$how" -q -p asp
    done
    # 24 mini-batches an epoch, each an update
    [ "$(rates samples | grep -cx 1)" = 24 ]
    [ "$(rates updates | grep -cx 1)" = 12 ]
    # where each of them waits for all, there is no difference
    expect 0 train j.json -r bsp -q -p bsp
    [ "$(rates bsp | grep -cx 1)" = 12 ]
    [ "$(rates bsp | wc -l)" = 24 ]
}

# --- jobs that come with ebsp ----------------------------------------------

# schema_accepts FILE..., schema_refuses FILE...: all of them.
schema_accepts() { ask_schema accept "$@"; }
schema_refuses() { ask_schema refuse "$@"; }
ask_schema() {
    python_in_path
    requires python3 -c 'import jsonschema'
    python3 - "$schema" "$@" <<'EOF_PYTHON'
import json, sys
from jsonschema import Draft202012Validator as Validator
def load(name):
    with open(name, encoding="utf-8") as file:
        return json.load(file)
schema, want, *names = load(sys.argv[1]), *sys.argv[2:]
Validator.check_schema(schema)
for name in names:
    errors = [e.message for e in Validator(schema).iter_errors(load(name))]
    if bool(errors) == (want == "accept"):
        sys.exit(f"{name}: " + (errors[0] if errors else "accepted"))
EOF_PYTHON
}

# photos.json needs photos: see photos.bats.
jobs() {
    find "$models" -name '*.json' ! -name '*.schema.json' | sort
}

@test "the jobs that come with ebsp are jobs" {
    local file data
    [ "$(jobs | wc -l)" -ge 10 ]
    for file in $(jobs); do
        own_data "$(basename "$file" .json)"
        expect 0 inspect "$file" "${data[@]}"
        [ "$(json "$file" .name)" = "$(basename "$file" .json)" ]
        [ -e "$models/$(json "$file" '.["$schema"]')" ]
    done
}

@test "the schema accepts them, examples and the job of a run" {
    mapfile -t files < <(jobs)
    blobs_job j.json
    expect 0 train j.json -r run -q
    examples
    schema_accepts "${files[@]}" run/job.json example-01.json
}

@test "the schema refuses what the program refuses" {
    local change n=0
    for change in '.layers[0].untis = 3' '.layers[0].units = 0' \
        '.epochs = "many"' 'del(.batch)' '.layers[0].type = "dens"' \
        '.optimizer.beta1 = 0.9' '.schedule = {"type": "step"}' \
        '.data.path = "x"' '.layers[0].name = "input"'; do
        blobs_job "bad$((++n)).json" "$change"
        expect 3 inspect "bad$n.json"
    done
    schema_refuses bad*.json
}

@test "each of them has a line in models/README.md, and no other" {
    diff <(jobs | sed 's|.*/||; s|\.json$||' | sort) \
        <(grep -oE '^\| *\[?`?[a-z0-9-]+' "$models/README.md" |
            tr -d '|[` ' | grep -E -- '-[a-z]+[0-9]*$|^(gpt2|photos|resnet18|resnet50|table|vgg16)$' | sort)
}

@test "models/README.md has their sizes" {
    local name told data
    for name in $(jobs | sed 's|.*/||; s|\.json$||'); do
        own_data "$name"
        expect 0 inspect "$models/$name.json" "${data[@]}"
        told=$(grep -E "^\\| *\`$name\`" "$models/README.md" | tr -d ,)
        # the same parameters, and FLOP as far as "4.6M" goes
        awk -F '|' -v said="$(grep 'FLOP forward per sample' <<<"$output")" '{
            split(said, w, / +/)
            flop = w[length(w) - 4]
            flop *= flop ~ /G$/ ? 1000 : flop ~ /k$/ ? 0.001 : 1
            exit !(w[3] == $4 + 0 && flop > $5 * 0.95 && flop < $5 * 1.05)
        }' <<<"$told" || { echo "$told: ${lines[-1]}" && return 1; }
    done
}

# Stored models and --set name these layers.  The sums are those of the jobs when
# each layer was written out.
@test "the deep networks keep their layers and the names of their tensors" {
    local name sum
    while read -r name sum; do
        expect 0 inspect "$name" --json
        [ "$(jq -c '[.layers[] | .name, .type, .inputs, .output, .parameters]' \
            <<<"$output" | cksum)" = "$sum" ]
    done <<END
resnet20-cifar10 415347235 4056
resnet56-cifar10 1858557377 11142
resnet110-cifar10 1351779458 22130
resnet50-cifar100 3744389993 10051
vgg16 2290916462 2060
END
}

@test "input and classes follow the data" {
    blobs_job j.json 'del(.input) | .layers[2].units = "classes"'
    expect 0 train j.json -r run -q --set data.classes=5 --set data.features=6
    [ "$(json run/job.json '"\(.input) \(.layers[2].units)"')" = "[6] 5" ]
    expect 0 train --resume run -q --epochs 5
    expect 0 eval run
    # the data is opened for it, so it must be there
    blobs_job k.json 'del(.input) | .data = {"type": "raw", "path": "no.json"}'
    expect 3 inspect k.json
    stderr_has no.json
    # an unknown key comes first
    blobs_job k.json 'del(.input) | .data.path = "no.json" | .bacht = 1'
    expect 3 inspect k.json
    stderr_has 'did you mean "batch"'
}
