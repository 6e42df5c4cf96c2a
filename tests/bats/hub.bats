#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# --init-from hf:OWNER/NAME, from a hub on this machine.
# shellcheck disable=SC2154 # url is set by serve
load ebsp
load jobs
load ../tools/fileserver

setup() {
    ebsp_setup
    requires command -v python3
    export XDG_CACHE_HOME=$PWD/cache no_proxy='*'
    unset https_proxy all_proxy HTTPS_PROXY ALL_PROXY NO_PROXY HF_TOKEN
    cached=$XDG_CACHE_HOME/ebsp/hub/them/blobs
    files=them/blobs/resolve/main
    blobs_job j.json
    expect 0 train j.json -r base -q -n 1
    mkdir -p "$files" api/models/them/blobs/tree
    cp "$(json base/summary.json .checkpoint)/model.safetensors" $files
    echo '{}' >"$files"/config.json
    list_files
    certify
    serve own
    export HF_ENDPOINT=$url/ok/
}

# As the hub does: weights by their SHA-256, other files by their id in Git.
list_files() {
    local file size
    for file in "$files"/*; do
        size=$(stat -c %s "$file")
        jq -n --arg path "${file##*/}" --argjson size "$size" \
            --arg git "$(printf 'blob %d\0' "$size" | cat - "$file" | sha1sum)" \
            --arg sum "$(sha256sum <"$file")" '{$path, $size, oid: $git[:40]} +
            if $path | test("json") then {} else {lfs: {oid: $sum[:64]}} end'
    done | jq -s . >api/models/them/blobs/tree/main
}

start() { expect "$1" train j.json --init-from "${2:-hf:them/blobs}" --dry-run; }

@test "a model is fetched once, and again when it is damaged" {
    echo '{}' >"$files"/tokenizer.json
    echo code >"$files"/pytorch_model.bin
    list_files
    expect 0 train j.json --init-from hf:them/blobs -r run -q -n 1
    [ "$(cd "$cached" && echo *)" = "config.json model.safetensors tokenizer.json" ]
    [ "$(ls -A "$cached/..")" = blobs ]
    expect 0 train j.json --init-from base -r direct -q -n 1
    [ "$(json run/summary.json .params_hash)" = "$(json direct/summary.json .params_hash)" ]
    HF_ENDPOINT=$url/closed start 0
    echo >>"$cached/model.safetensors"
    blobs_job k.json '.init_from = "hf:them/blobs"'
    expect 0 train k.json --dry-run
    cmp "$files"/model.safetensors "$cached/model.safetensors"
}

@test "a folder in the layout of the hub is a model" {
    start 0 "$files"
    mv "$files"/model.safetensors "$files"/pytorch_model.bin
    start 3 "$files"
    stderr_has 'has no model.safetensors; weights in other formats'
    list_files
    start 3
    stderr_has 'hf:them/blobs: it has no model.safetensors'
}

@test "files that are not the listed ones are refused" {
    echo '[]' >"$files"/config.json
    start 5
    stderr_has 'config.json: this is another file: its id in Git is'
    list_files
    rm -r cache
    printf x | dd of="$files"/model.safetensors bs=1 seek=9 conv=notrunc
    start 5
    stderr_has 'model.safetensors: this is another file: its SHA-256 is'
    [ ! -e "$cached" ]
}

@test "the token goes to the hub, and nowhere else" {
    HF_ENDPOINT=$url/private start 5
    stderr_has '"401 Unauthorized"; check the name, and HF_TOKEN'
    export HF_TOKEN=secret
    HF_ENDPOINT=$url/away start 5
    stderr_has '401 Unauthorized'
    HF_ENDPOINT=${url/https/http}/private start 3
    stderr_has 'HF_ENDPOINT: expected an address with https://'
    HF_ENDPOINT=$url/private start 0
}

@test "wrong names are errors" {
    local name
    for name in blobs them/ them/blobs/x ../blobs them/.. 'them/a b'; do
        start 3 "hf:$name"
        stderr_has "expected hf:OWNER/NAME, got \"hf:$name\""
    done
    start 5 hf:them/other
    stderr_has 'hf:them/other: '
    stderr_has 404
}
