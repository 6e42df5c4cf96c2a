#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Folders of photos as data: what is in them, what is wrong with them, and what a
# network learns from them.
load ebsp

setup() {
    ebsp_setup
    export XDG_CACHE_HOME=$PWD/cache
    requires command -v jq
}

# draw FOLDER COUNT: photos of discs, squares and triangles.
draw() { "$EBSP_BUILDDIR/tests/tools/photos" "$@"; }

# photos_job FILE [JQ-FILTER]
photos_job() {
    jq "${2:-.}" >"$1" <<'EOF'
{
  "input": [3, 32, 32],
  "layers": [
    {"type": "conv2d", "filters": 32, "kernel": 5, "stride": 2, "padding": 2, "bias": false},
    {"type": "batchnorm"},
    {"type": "relu"},
    {"type": "conv2d", "filters": 64, "kernel": 3, "stride": 2, "padding": 1, "bias": false},
    {"type": "batchnorm"},
    {"type": "relu"},
    {"type": "conv2d", "filters": 128, "kernel": 3, "stride": 2, "padding": 1, "bias": false},
    {"type": "batchnorm"},
    {"type": "relu"},
    {"type": "global_avgpool"},
    {"type": "dense", "units": 3},
    {"type": "softmax_cross_entropy"}
  ],
  "data": {"type": "images", "path": "photos", "size": 32},
  "augment": {"flip": true, "normalize": {"mean": 0.45, "std": 0.25}},
  "batch": 16,
  "epochs": 12,
  "optimizer": {"type": "adamw", "lr": 0.002},
  "schedule": {"type": "cosine"},
  "workers": 1,
  "policy": "bsp"
}
EOF
}

# opens STATUS [ARGUMENT...]: one pass over the data.
opens() {
    rm -rf run
    expect "$1" train j.json --epochs 1 --tune off -r run "${@:2}"
}

# kept: the entry of the only data set in the cache.
kept() { cat cache/ebsp/data/*.json; }

# bats test_tags=extra
@test "shapes are learned from 600 photos" {
    draw photos 600
    photos_job j.json
    expect 0 train j.json -r run
    json_true run/summary.json '.test_accuracy >= 0.95'
    # shellcheck disable=SC2154 # set by run
    [[ $stderr != *warning* ]]
}

@test "the job photos needs a folder only" {
    draw 'my photos' 120
    mv 'my photos/discs' 'my photos/balls'
    expect 0 train "$EBSP_SRCDIR/models/photos.json" --set data.path='my photos' \
        --epochs 1 --tune off -r run
    json_true run/job.json '.input == [3, 64, 64] and .layers[-2].units == 3'
}

# bats test_tags=extra
@test "photos are decoded once, by whatever worker" {
    local one file size
    draw photos 60
    photos_job j.json
    opens 0
    one=$(json run/summary.json .params_hash)
    # what is kept is enough: photos of other content, of which the names, sizes
    # and times are those of the old ones
    find photos -type f | while IFS= read -r file; do
        touch -r "$file" time
        size=$(stat -c %s "$file")
        truncate -s 0 "$file"
        truncate -s "$size" "$file"
        touch -r time "$file"
    done
    opens 0
    [ "$(json run/summary.json .params_hash)" = "$one" ]
    opens 0 --transport tcp
    [ "$(json run/summary.json .params_hash)" = "$one" ]
    touch photos/discs/*
    opens 3
    stderr_has 'photos cannot be read'
}

@test "broken photos are named and left out" {
    draw photos 60
    photos_job j.json
    echo 'not a photo' >'photos/discs/a text.jpg'
    truncate -s 700 'photos/discs/IMG 00003.JPG'
    echo '<xml/>' >photos/discs/notes.xml
    touch photos/discs/.hidden.jpg photos/squares/Thumbs.db
    opens 0
    stderr_has '2 of 61 photos cannot be read: '
    stderr_has 'discs/a text.jpg (text, not a picture)'
    stderr_has 'discs/IMG 00003.JPG (damaged JPEG: '
    opens 0 # the warning is kept with the photos
    stderr_has '2 of 61 photos cannot be read: '
    opens 3 --set data.broken=1%
    stderr_has '"broken" allows 1 %'
}

@test "folders and their names" {
    draw there 60
    photos_job j.json '.layers[-2].units = 4'
    mkdir -p photos/empty photos/__MACOSX 'photos/alone'
    mv there/discs $'photos/Cafe\xcc\x81 \xe2\x98\x95'
    mv there/squares 'photos/квадраты'
    mkdir photos/three
    mv there/triangles photos/three/corners
    ln -s .. photos/three/again
    mv 'photos/three/corners/IMG 00002.png' photos/alone/X.PNG 2>/dev/null ||
        mv 'photos/three/corners/IMG 00002.JPG' photos/alone/X.JPEG
    opens 0
    stderr_has '"empty" has no photos and is no class'
    kept | jq -r '.encoding.classes[]' >classes
    diff classes - <<<$'Café ☕\nalone\nthree\nквадраты'
}

@test "train and test may have folders of their own" {
    draw photos/train 60
    draw photos/val 12
    photos_job j.json
    mkdir photos/test
    cp photos/val/discs/* photos/test # nobody knows what is on them
    opens 0
    stderr_has '"test" is not used'
    draw photos/val/more 3
    opens 3
    stderr_has 'no photos of this class to train with'
}

# shows FILTER [ARGUMENT...]: a value of what ebsp data show finds in `photos`.
shows() { "$EBSP" data show photos --json "${@:2}" | jq -r "$1"; }
found='"\([.classes[].class] | join(",")) \(.training) \(.validation) \(.test)"'

@test "folders for training and testing are known by a word of their names" {
    local names train test class
    draw a 12
    draw b 6
    for names in training_set:test_set seg_train/seg_train:seg_test/seg_test \
        TrainData:ValData trainset:testset; do
        train=photos/${names%:*} test=photos/${names#*:}
        rm -rf photos
        mkdir -p "$train" "$test"
        cp -r a/* "$train"
        cp -r b/* "$test"
        [ "$(shows "$found")" = 'discs,squares,triangles 12 null 6' ]
    done
    [[ $(shows "$found" --set data.rules=1) == testset,trainset* ]]
    mv photos/trainset photos/one
    mv photos/testset photos/two
    [[ $(shows .note) == *'all have the same folders in them ("discs", '* ]]
    rm -r photos
    for class in discs squares; do
        mkdir -p "photos/$class"
        cp -r "a/$class" "photos/$class/train"
        cp -r "b/$class" "photos/$class/test"
    done
    [ "$(shows "$found")" = 'discs,squares 8 null 4' ]
    rm -r photos
    mv a photos
    mv photos/discs photos/bullet_train
    mv photos/squares photos/test_tube
    [[ $(shows "$found") == bullet_train,test_tube,triangles* ]]
}

# bats test_tags=extra
@test "classes with folders in them are no splits for a word of their names" {
    draw a 18
    mkdir -p photos/{train,car,test_car}
    cp -r a/discs a/squares photos/train
    cp -r a/triangles photos/car/old
    cp -r a/triangles photos/test_car/new
    [[ $(shows "$found") == 'car,test_car,train '* ]]
    [[ $(shows .note) == *'"train" is taken for a class: if its folders ("d'* ]]
    [[ $(shows "$found" --set data.rules=2) == 'discs,squares '* ]]
    cp -r a/discs photos/test_car
    rm -r photos/test_car/new
    [ "$(shows "$found")" = 'discs,squares 12 null 6' ]
}

# bats test_tags=extra
@test "a slash behind the folder changes nothing in new runs" {
    draw photos 30
    expect 0 data show photos -o plain.png
    expect 0 data show photos/ -o slash.png
    cmp plain.png slash.png
    # Stored runs keep the photos that earlier rules have held out.
    expect 0 data show photos/ -o first.png --set data.rules=1
    expect 0 data show photos/ -o second.png --set data.rules=2
    cmp first.png second.png
    run ! cmp plain.png second.png
}

@test "a folder for validation is used for that" {
    draw photos/train 36
    draw photos/val 9
    draw photos/test 6
    touch photos/{train,val}/discs/broken.jpg
    photos_job j.json
    opens 0 -n 2
    grep -q '"of":"validation"' run/events.jsonl
    [ -e run/best.safetensors ]
    [ "$(shows "$found")" = 'discs,squares,triangles 36 9 6' ]
    [[ $(shows .note --set data.validation=0.2) == *'"val" is not used'* ]]
    [[ $(shows .note --set data.rules=1) == *'"val" is not used'* ]]
}

@test "a table gives the photos of a flat folder their classes" {
    local file i=0
    draw drawn 18
    mkdir -p photos/{train,test}_images
    echo ,id,kind >photos/train.csv
    for file in drawn/*/*; do
        cp "$file" "photos/train_images/$((17 - i)).${file##*.}"
        cp "$file" "photos/test_images/$i.${file##*.}"
        echo "$i,$((17 - i)),$(cut -d/ -f2 <<<"$file")" >>photos/train.csv
        i=$((i + 1))
    done
    echo id,kind >photos/sample_submission.csv
    [ "$(shows "$found")" = 'discs,squares,triangles 15 null 3' ]
    [[ $(shows .note) == 'photos without a class in train.csv are not used: 18, '* ]]
    sed -i s/discs/rings/ photos/train.csv # the cache must notice
    [[ $(shows "$found") == rings,* ]]
    sed -i '$s/triangles/TRIANGLES/' photos/train.csv
    [ "$(shows "$found")" = 'rings,squares,triangles 15 null 3' ]
    [[ $(shows .note) == *'"TRIANGLES" counts as "triangles"'* ]]
    sed -i s/TRIANGLES/triangles/ photos/train.csv
    sed 's/^/x/; $a x,99,rings' photos/train.csv >other.csv
    expect 3 data show photos --set data.labels=other.csv
    stderr_has "--set 'data.label=kind'"
    [[ $(shows .note --set data.labels=other.csv --set data.label=kind) == \
        *'photos of other.csv are absent: 1, such as "99"' ]]
    echo 18,0,rings >>photos/train.csv
    expect 3 data show photos
    stderr_has 'train.csv:20: an earlier row gives "0" another class'
}

@test "pictures in other formats are not passed over in silence" {
    mkdir -p photos/{a,b}
    printf 'P6\n1 1\n255\nabc' | tee photos/{a,b}/{1,2}.ppm >/dev/null
    expect 3 data show photos
    stderr_has '(PPM: save it as JPEG or PNG)'
    rm -r photos
    draw photos 6
    echo film >photos/discs/1.mp4
    [[ $(shows .note) == *'passed over: 1, such as "discs/1.mp4"' ]]
    touch photos/loose.jpg
    [[ $(shows .note) == *'are not used: 1, such as "loose.jpg"'* ]]
}

@test "what is no folder of classes is told" {
    photos_job j.json
    opens 3
    stderr_has 'no "photos" in '
    mkdir photos
    opens 3
    stderr_has 'expected a folder with photos for each class, found none'
    mkdir photos/{training_manual,test_report}
    touch photos/{training_manual,test_report}/1.jpg
    opens 3
    stderr_has 'found none in "training_manual", whose name says'
    rm -r photos/*
    draw photos/photos 6
    opens 3
    stderr_has 'photos/photos" the folder of them all?'
    rm -r photos
    touch photos
    opens 3
    stderr_has 'expected a folder with a folder for each class'
    opens 3 --set data.channels=2
    stderr_has 'expected 1 (grey) or 3 (colours), got 2'
}

@test "a cache that cannot be written costs time only" {
    draw photos 60
    photos_job j.json
    export XDG_CACHE_HOME=/proc/none
    opens 0
    stderr_has 'not kept for the next run: /proc/none'
}
