#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# What trained networks say about photos, rows of tables and arrays that they have
# not seen.
# shellcheck disable=SC2016 # variables of jq
load ebsp
load jobs

setup() {
    ebsp_setup
    export XDG_CACHE_HOME=$PWD/cache
    requires command -v jq
}

# --- photos ----------------------------------------------------------------

# learn_shapes: `run` has learned discs, squares and triangles from `photos`;
# `new` has 60 others.  It is trained once; each test gets a copy.
learn_shapes() {
    local kept=$BATS_FILE_TMPDIR/shapes
    [ -e "$kept" ] || (mkdir "$kept" && cd "$kept" && train_shapes)
    cp -a "$kept"/{new,run} .
}

train_shapes() {
    local kind
    "$EBSP_BUILDDIR/tests/tools/photos" photos 660
    for kind in discs squares triangles; do
        mkdir -p "new/$kind"
        find "photos/$kind" -type f | sort | tail -n 20 | while IFS= read -r file; do
            mv "$file" "new/$kind"
        done
    done
    jq '.epochs = 8 | .data.size = 32 | .augment.random_resized_crop = 1' \
        "$EBSP_SRCDIR/models/photos.json" >j.json
    expect 0 train j.json -q --tune off -r run
}

# bats test_tags=extra
@test "photos that were not in the data get the right class, in order" {
    learn_shapes
    expect 0 predict run new --json
    # shellcheck disable=SC2154 # set by run
    jq_true -s 'length == 60 and ([.[].file] | . == sort) and
        (map(select((.file | split("/")[1]) == .class)) | length) >= 57 and
        all(.[]; .probability > 0.3 and .probability <= 1)' <<<"$output"
    # one by one they are as in company, and as their names on standard input
    find new -type f | sort >names
    expect 0 predict run new/*/*
    one=$output
    run --separate-stderr -- "$EBSP" predict run - <names
    [ "$output" = "$one" ]
    # a model file alone is enough
    mv run/checkpoint-*/model.safetensors .
    rm -rf cache run
    mv "$BATS_FILE_TMPDIR"/{shapes,away}
    expect 0 predict model.safetensors new
    mv "$BATS_FILE_TMPDIR"/{away,shapes}
    [ "$output" = "$one" ]
}

# bats test_tags=extra
@test "a broken photo is reported in its place" {
    learn_shapes
    echo 'not a photo' >b.jpg
    set -- new/discs/*
    expect 3 predict run "$1" b.jpg absent.png "$2" --json --top 9
    jq_true -s --arg a "$1" --arg d "$2" '
        [.[].file] == [$a, "b.jpg", "absent.png", $d] and
        .[1].error == "text, not a picture" and
        .[2].error == "No such file or directory" and
        (.[3].top | length == 3 and (map(.probability) | add - 1 | fabs < 1e-5))' \
        <<<"$output"
    stderr_has '2 of 4 inputs could not be read'
    run --separate-stderr -- "$EBSP" predict run - <"$1"
    [[ $output == 'stdin: discs '* ]]
}

@test "eval --all counts every photo of another folder, by the model's classes" {
    learn_shapes
    expect 0 eval run --data new
    stdout_has ' 12 samples'
    stderr_has '--all counts all photos'
    rm -r new/discs
    echo 'not a photo' >new/squares/b.jpg
    expect 0 eval run --data new --all --classes --json
    jq_true '[.classes[].samples] == [0, 20, 20] and .test_accuracy > 0.9' <<<"$output"
    stderr_has '1 of 41 photos cannot be read'
    mv new/squares new/stars
    expect 3 eval run --data new --all
    stderr_has 'the model has no class "stars"'
}

@test "eval --classes adds up to the accuracy of all" {
    learn_shapes
    expect 0 eval run --classes --json
    jq_true '.samples == ([.classes[].samples] | add) and
        [.classes[].class] == ["discs", "squares", "triangles"] and
        all(.classes[]; .samples == (.taken_for | add)) and
        (([range(3) as $i | .classes[$i].taken_for[$i]] | add) / .samples
            - .test_accuracy | fabs < 1e-9)' <<<"$output"
    expect 0 eval run --classes
    grep -Eq '^ +1 squares +[0-9]+ +[0-9.]+% +[0-9]+ +[0-9]+ +[0-9]+$' <<<"$output"
}

# --- tables ----------------------------------------------------------------

# birds: a table as a German spreadsheet saves it, in UTF-8.
birds() {
    printf 'Länge;Gewicht;Ort;Art\r\n'
    awk 'BEGIN {
        srand(1)
        for (i = 0; i < 300; i++)
            printf "%d,%02d;%d,5;%s;%s\r\n", (i % 3 ? 15 : 30) + 5 * rand(),
                100 * rand(), 100 * rand(), i % 3 == 2 ? "Park" : "Wald",
                i % 3 == 0 ? "Krähe" : i % 3 == 1 ? "=Spatz" : "Meise"
    }'
}

# table_job FILE PATH LABEL
table_job() {
    cat >"$1" <<EOF
{"layers": [{"type": "dense", "units": 16}, {"type": "relu"},
   {"type": "dense", "units": "classes"}, {"type": "softmax_cross_entropy"}],
 "data": {"type": "csv", "path": "$2", "label": "$3"}, "batch": 10, "epochs": 12,
 "workers": 1, "optimizer": {"type": "adam", "lr": 0.01}}
EOF
}

@test "rows of a German table, with other columns and without names" {
    birds | iconv -f UTF-8 -t CP1252 >birds.csv
    table_job j.json birds.csv Art
    expect 0 train j.json -q -r run
    printf 'Ort;Nr;Gewicht;Länge\nWald;1;50,5;32,1\nPark;2;50,5;17\n' >new.csv
    expect 0 predict run new.csv
    [[ $output == $'new.csv:2: Krähe '*$'\nnew.csv:3: Meise '* ]]
    # one row, which is no header; what is no row does not stop the others
    printf '17,5;50,5;Wald\n1;2\nx;1;Wald\n32,5;50,5;Wald\n' >rows
    run --separate-stderr -- "$EBSP" predict run - --csv <rows
    [ "$status" -eq 3 ]
    cut -d, -f1-3 <<<"$output" >got
    diff got - <<'EOF'
file,place,class
"stdin",1,"'=Spatz"
"stdin",2,
"stdin",3,
"stdin",4,"Krähe"
EOF
    [[ $output == *'"column ""Länge"": ""x"" is no number"'* ]]
    printf 'Ort;Gewicht\nWald;5\nWald;6\n' >less.csv
    expect 3 predict run less.csv
    stdout_has 'less.csv: not read: no column "Länge"'
}

@test "a row gets its answer before the next one is typed" {
    birds >birds.csv
    table_job j.json birds.csv Art
    expect 0 train j.json -q -r run
    mkfifo rows
    exec 9<>rows # does not wait for a reader
    # shellcheck disable=SC2016 # for the inner shell
    bg answers bash -c 'exec "$EBSP" predict run - <rows 9>&-'
    echo '32,5;50,5;Wald' >&9
    wait_for answers '^stdin:1: Krähe'
    echo '17,5;50,5;Park' >&9
    wait_for answers '^stdin:2: Meise'
    exec 9>&-
    finish $!
    [ "$status" -eq 0 ]
}

@test "a number is predicted in the unit of its column" {
    awk 'BEGIN {
        srand(2)
        print "size,price"
        for (i = 0; i < 300; i++) {
            size = 50 + 100 * rand()
            printf "%.1f,%.0f\n", size, 100000 + 3000 * size
        }
    }' >houses.csv
    table_job j.json houses.csv price
    expect 0 train j.json -q -r run --epochs 40
    printf 'size\n100\n' >new.csv
    expect 0 predict run new.csv --json
    jq_true '.line == 2 and (.value - 400000 | fabs) < 8000' <<<"$output"
}

# --- arrays ----------------------------------------------------------------

# npy FILE TYPE SHAPE: an array of the bytes on standard input.
npy() {
    local head="{'descr': '$2', 'fortran_order': False, 'shape': ($3), }"
    {
        printf '\x93NUMPY\x01\x00\x76\x00%-117s\n' "$head"
        cat
    } >"$1"
}

@test "arrays of the test data are answered as ebsp eval counts them" {
    shared data/mnist/t10k-images-idx3-ubyte.gz
    expect 0 train mlp-mnist --data-dir "$EBSP_SHARED/data" -q --epochs 1 --tune off \
        --set data.limit_train=6000 -r run
    gzip -dc "$EBSP_SHARED/data/mnist/t10k-images-idx3-ubyte.gz" | tail -c +17 |
        npy x.npy '|u1' '10000, 28, 28'
    gzip -dc "$EBSP_SHARED/data/mnist/t10k-labels-idx1-ubyte.gz" | tail -c +9 |
        od -An -v -w1 -tu1 | tr -d ' ' >labels
    expect 0 predict run x.npy --json
    jq .class <<<"$output" | paste - labels |
        awk '$1 == $2 {n++} END {print n / NR}' >share
    [ "$(json run/summary.json '.test_accuracy * 10000 | round')" = \
        "$(awk '{print 10000 * $1}' share)" ]
    # one sample alone, on standard input; another type is refused
    tail -c +129 x.npy | head -c 784 | npy one.npy '|u1' '28, 28'
    run --separate-stderr -- "$EBSP" predict run - --json <one.npy
    [ "$(jq -c '[.file, .index]' <<<"$output")" = '["stdin",0]' ]
    tail -c +129 x.npy | head -c 784 | npy one.npy '<f4' '1, 196'
    expect 3 predict run one.npy
    stdout_has 'samples of 196, the model expects '
}

@test "what a model cannot read is refused by name" {
    blobs_job j.json
    expect 0 train j.json -q -r run
    printf '1,2,3\n' >t.csv
    expect 3 predict run t.csv .
    stdout_has 't.csv: not read: no array; the model reads arrays of NumPy (.npy)'
    stdout_has '.: not read: a folder; the model reads arrays'
    expect 3 predict j.json t.csv
    stderr_has 'a job has no parameters'
    expect 2 predict run
    stderr_has 'expected a model, then photos, tables or arrays'
}

@test "a job or an input in the place of the model is called so" {
    expect 3 eval table
    stderr_has 'table: a job has no parameters; expected a run, '
    expect 3 export photos --npz m.npz
    stderr_has 'photos: a job has no parameters; expected a run, '
    echo a,b >rows.csv
    expect 3 predict rows.csv rows.csv
    stderr_has 'rows.csv: no .safetensors file; expected a run, '
}
