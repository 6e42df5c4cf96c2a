#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# --init-from hf:OWNER/NAME, from a hub on this machine.
# shellcheck disable=SC2154 # url is set by serve
# shellcheck disable=SC2030,SC2031 # each case has its own variables
load ebsp
load jobs
load ../tools/fileserver

setup() {
    ebsp_setup
    requires command -v python3
    export XDG_CACHE_HOME=$PWD/cache no_proxy='*'
    unset https_proxy all_proxy HTTPS_PROXY ALL_PROXY NO_PROXY
    unset "${!HF_@}" "${!HUGGING@}" TRANSFORMERS_OFFLINE
    cached=$XDG_CACHE_HOME/ebsp/hub/them/blobs
    commit=0123456789abcdef0123456789abcdef01234567
    files=them/blobs/resolve/$commit
    api=api/models/them/blobs
    blobs_job j.json
    expect 0 train j.json -r base -q -n 1
    mkdir -p "$files" "$api"/{tree,revision}
    echo "{\"sha\": \"$commit\"}" >"$api/revision/main"
    cp "$(json base/summary.json .checkpoint)/model.safetensors" "$files"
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
    done | jq -s . >"$api/tree/$commit"
}

start() { expect "$1" train j.json --init-from "${2:-hf:them/blobs}" --dry-run; }

# Makes the weights too large to arrive at once, by a tensor that no job uses.
enlarge() {
    python3 - "$files/model.safetensors" <<'END'
import json, struct, sys
old = open(sys.argv[1], "rb").read()
end = 8 + struct.unpack("<Q", old[:8])[0]
head, n = json.loads(old[8:end]), len(old) - end
head["spare"] = {"dtype": "F32", "shape": [62500], "data_offsets": [n, n + 250000]}
text = json.dumps(head).encode()
open(sys.argv[1], "wb").write(struct.pack("<Q", len(text)) + text + old[end:] + b"\1" * 250000)
END
    list_files
}

# Deals the tensors out to three files, with their index.
shard() {
    python3 - "$files" <<'END'
import json, os, struct, sys
os.chdir(sys.argv[1])
old = open("model.safetensors", "rb").read()
end = 8 + struct.unpack("<Q", old[:8])[0]
tensors = [x for x in json.loads(old[8:end]).items() if "shape" in x[1]]
index = {}
for k in range(3):
    head, data = {}, b""
    for name, entry in tensors[k::3]:
        a, b = entry["data_offsets"]
        head[name] = {**entry, "data_offsets": [len(data), len(data) + b - a]}
        data += old[end + a:end + b]
        index[name] = f"{k}.safetensors"
    text = json.dumps(head).encode()
    open(f"{k}.safetensors", "wb").write(struct.pack("<Q", len(text)) + text + data)
json.dump({"weight_map": index}, open("model.safetensors.index.json", "w"))
os.remove("model.safetensors")
END
}

# Puts the model into the cache of huggingface_hub.
fill_their_cache() {
    local name sum repo=cache/huggingface/hub/models--them--blobs
    mkdir -p "$repo"/{refs,blobs,"snapshots/$commit"}
    printf %s "$commit" >"$repo/refs/main"
    while read -r name sum; do
        cp "$files/$name" "$repo/blobs/$sum"
        ln -s "../../blobs/$sum" "$repo/snapshots/$commit/$name"
    done < <(jq -r '.[] | "\(.path) \(.lfs.oid // .oid)"' "$api/tree/$commit")
}

count() { grep -c "$1" requestsown || true; }

@test "a model is fetched once, and again when it is damaged" {
    echo '{}' | tee "$files"/tokenizer.json >"$files"/vocab.json
    echo code >"$files"/pytorch_model.bin
    list_files
    expect 0 train j.json --init-from hf:them/blobs -r run -q -n 1
    [ "$(cd "$cached" && echo *)" = "config.json model.safetensors tokenizer.json vocab.json" ]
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
    for name in them/ them/blobs/x ../blobs them/.. 'them/a b' them/blobs@ them/blobs@a/../b; do
        start 3 "hf:$name"
        stderr_has "expected hf:OWNER/NAME or hf:OWNER/NAME@REVISION, got \"hf:$name\""
    done
    start 5 hf:them/other
    stderr_has 'hf:them/other: '
    stderr_has 404
}

# bats test_tags=slow
@test "a login is used, and an expired one does not bar public models" {
    HF_ENDPOINT=$url/gated start 5
    stderr_has 'the model is gated: accept its terms'
    mkdir cache/huggingface
    echo secret >cache/huggingface/token
    HF_HUB_DISABLE_IMPLICIT_TOKEN=yes HF_ENDPOINT=$url/gated start 5
    HF_TOKEN=other HF_ENDPOINT=$url/gated start 5
    HF_ENDPOINT=$url/gated start 0
    rm -r "$cached"
    HF_ENDPOINT=$url/public start 0
    rm -r "$cached"
    mv cache/huggingface home
    HF_HOME=$PWD/home HF_ENDPOINT=$url/gated start 0
    rm -r "$cached"
    HF_TOKEN_PATH=$PWD/home/token HF_ENDPOINT=$url/gated start 0
}

@test "the hub's own command gives the token of a profile, and renews one that expires" {
    mkdir -p bin cache/huggingface
    printf '#!/bin/sh\n[ "$*" = "auth token" ] && cat token\n' >bin/hf
    chmod +x bin/hf
    export PATH=$PWD/bin:$PATH HF_ENDPOINT=$url/gated
    HF_PROFILE=work start 5
    stderr_has 'gives no token for HF_PROFILE'
    echo secret >token
    HF_PROFILE=work HF_TOKEN=other start 0
    rm -r "$cached"
    echo hf_oauth_expired >cache/huggingface/token
    start 0
}

@test "a damaged login and a web page in place of the commit bar no model" {
    mkdir -p cache/huggingface/token
    mv "$files" them/blobs/resolve/main
    mv "$api/tree/$commit" "$api/tree/main"
    echo '<!DOCTYPE html>' >"$api/revision/main"
    start 0
    stderr_has 'going on without a login'
}

@test "whole shards stay when the request for another one fails" {
    mv "$files/model.safetensors" "$files/model-1.safetensors"
    printf '\2\0\0\0\0\0\0\0{}' >"$files/model-2.safetensors"
    echo '{"weight_map": {"a": "model-1.safetensors", "b": "model-2.safetensors"}}' \
        >"$files/model.safetensors.index.json"
    list_files
    rm "$files/model-2.safetensors"
    start 5
    start 5
    [ "$(count model-1.safetensors)" = 1 ]
}

@test "a rate limit and dropped connections are waited out" {
    export EBSP_TEST_SECOND=1
    enlarge
    HF_ENDPOINT=$url/closed start 5
    stderr_has 'try again in 1h'
    HF_ENDPOINT=$url/limited start 0
    stderr_has 'trying again in 201 s'
    rm -r "$cached"
    HF_ENDPOINT=$url/drop start 0
    cmp "$files/model.safetensors" "$cached/model.safetensors"
}

# bats test_tags=slow
@test "the list of files may have pages, and only the hub's get the token" {
    local list=$api/tree/$commit
    jq '.[1:]' "$list" >second
    jq '.[:1]' "$list" >first
    mv first "$list"
    export HF_TOKEN=secret HF_ENDPOINT=$url/private
    echo "https://localhost:$port/private/second" >"$list.next"
    start 5
    stderr_has 'second: the server answered "401'
    echo "$url/private/second" >"$list.next"
    start 0
}

# bats test_tags=slow
@test "revisions, models without an owner, and mirrors without commits" {
    mkdir -p "$api/revision/refs/pr"
    cp "$api/revision/main" "$api/revision/refs/pr/1"
    start 0 hf:them/blobs@refs/pr/1
    [ "$(count /revision/refs%2Fpr%2F1)" = 1 ]
    [ ! -e "$cached" ]
    ln -s them/blobs blobs
    ln -s them/blobs api/models/blobs
    start 0 hf:blobs
    mv "$files" them/blobs/resolve/main
    mv "$api/tree/$commit" "$api/tree/main"
    rm -r "$api/revision"
    start 0
}

@test "the cache of huggingface_hub saves the download, also offline" {
    HF_HUB_OFFLINE=1 start 3
    stderr_has 'HF_HUB_OFFLINE is set'
    fill_their_cache
    HF_HUB_OFFLINE=1 start 0
    HF_HUB_OFFLINE=1 start 0 "hf:them/blobs@$commit"
    [ "$(count /)" = 0 ]
    rm -r "$cached"
    start 0
    rm -r "$cached"
    HF_ENDPOINT=$url/closed start 0
    stderr_has 'taking the model from the cache of huggingface_hub'
    [ "$(count /resolve/)" = 0 ]
    rm -r "$cached"
    printf x | dd of="$(echo cache/huggingface/hub/*/snapshots/*/config.json)" conv=notrunc
    HF_HUB_OFFLINE=1 start 3
    stderr_has 'is damaged'
    start 0
    [ "$(count /resolve/)" = 1 ]
}

@test "a cached model is found offline as main and by its commit" {
    start 0
    export HF_HUB_OFFLINE=1
    start 0 hf:them/blobs@main
    rm -r "$cached"
    start 0 "hf:them/blobs@$commit"
    start 0
    start 3 hf:them/blobs@other
    start 3 "hf:them/blobs@${commit/0/1}"
    start 3 hf:them/blob
    rm -r "$cached@"*
    echo >>"$cached/config.json"
    start 3 hf:them/blobs@main
}

@test "the hub's reason is shown, without control characters or the token" {
    HF_ENDPOINT=$url/barred start 5
    stderr_has '[2Jaccess for guests"'
    [[ $stderr != *$'\e'* ]]
    HF_TOKEN=secret HF_ENDPOINT=$url/barred start 5
    [[ $stderr != *secret* ]]
}

@test "a model without hf: gets the right spelling" {
    local name
    export HF_HUB_OFFLINE=1
    for name in we/net https://hf.co/we/net/tree/main; do
        expect 5 generate "$name" a
        stderr_has hf:we/net
        expect 5 inspect "$name"
        stderr_has hf:we/net
        start 3 "$name"
        stderr_has hf:we/net
    done
    start 3 hf:https://hf.co/we/net
    stderr_has 'expected hf:we/net in'
    expect 5 eval base/checkpoint-0
    [[ $stderr != *hf:* ]]
}

@test "a model or data that do not fit are refused before the weights come" {
    enlarge
    echo '{"model_type": "llama"}' >"$files/config.json"
    list_files
    expect 3 train gpt2 --init-from hf:them/blobs --set data.tokenizer=bytes
    stderr_has 'got "llama"'
    expect 3 generate hf:them/blobs a
    stderr_has 'got "llama"'
    expect 3 export hf:them/blobs --npz out.npz
    stderr_has 'got "llama"'
    expect 3 train j.json --init-from hf:them/blobs --set 'data={"type": "csv", "path": "absent"}'
    stderr_has 'no "absent"'
    echo '{"architecture": "resnet18"}' >"$files/config.json"
    list_files
    expect 3 generate hf:them/blobs a
    stderr_has 'hf:them/blobs is no language model'
    expect 3 export hf:them/blobs --hf out
    stderr_has 'is no language model'
    echo '{}' >"$files/config.json"
    list_files
    [ "$(count safetensors)" = 0 ]
    # This server would never send more than the header.
    blobs_job k.json '.layers |= map(if .type == "dense" then .name = "x\(.units)" else . end) | .layers[0].units += 1'
    HF_ENDPOINT=$url/stall expect 3 train k.json --init-from hf:them/blobs
    stderr_has 'no tensor fits by name and shape: the model has'
    [ -z "$(find cache/ebsp/hub -type f)" ]
}

# bats test_tags=slow
@test "weights in several files are fetched by their index" {
    local index=$files/model.safetensors.index.json
    cp "$files/model.safetensors" "$files/other.safetensors"
    mv "$files/model.safetensors" "$files/model-1.safetensors"
    echo '{"weight_map": {"a": "../model-1.safetensors"}}' >"$index"
    list_files
    start 3
    stderr_has 'it has no file of weights "../model-1.safetensors"'
    printf '\2\0\0\0\0\0\0\0{}' >"$files/model-2.safetensors"
    echo '{"weight_map": {"a": "model-1.safetensors", "b": "model-2.safetensors"}}' >"$index"
    list_files
    # A job from a pipe is read only after the download.
    expect 3 train <(echo no job) --init-from hf:them/blobs
    [ "$(cd "$cached" && echo *)" = \
        "config.json model-1.safetensors model-2.safetensors model.safetensors.index.json" ]
}

@test "a GPT-2 in shards writes the text of the whole one" {
    local want
    printf 'a boat by the sea. %.0s' {1..60} >text.txt
    expect 0 train gpt-small --data text.txt -r gpt -q -n 1 --epochs 1 \
        --set data.windows=12 --set 'input=[12]' --set layers.h.repeat=1
    want=$(ebsp generate gpt a --tokens 20 --seed 1)
    rm "$files"/*
    expect 0 export gpt --hf "$files"
    shard
    list_files
    [ "$(ebsp generate hf:them/blobs a --tokens 20 --seed 1)" = "$want" ]
    [ "$(cd "$cached" && echo *.safetensors)" = "0.safetensors 1.safetensors 2.safetensors" ]
    rm -r "$cached"
    expect 0 train gpt2 --data text.txt --init-from hf:them/blobs -r tuned -q -n 1 --epochs 1 \
        --set data.windows=12 --set optimizer.lr=1e-30
    [ "$(ebsp generate tuned a --tokens 20 --seed 1)" = "$want" ]
}

# A wheel has the libcurl of another system.  Here the program gets an /etc in which
# the certificates lie only where another distribution has them.
# bats test_tags=slow
@test "the certificates of other distributions are found" {
    local file
    requires unshare --mount true
    unset SSL_CERT_FILE SSL_CERT_DIR
    start 5
    stderr_has certificate
    for file in pki/ca-trust/extracted/pem/tls-ca-bundle.pem pki/tls/certs/ca-bundle.crt \
        ssl/ca-bundle.pem ssl/cert.pem; do
        rm -rf etc "$cached"
        install -D trusted "etc/$file"
        cp /etc/{hosts,ld.so.cache} etc
        # shellcheck disable=SC2016 # the inner shell expands it
        unshare --mount sh -ec 'mount --bind etc /etc
            "$0" train j.json --init-from hf:them/blobs --dry-run' "$EBSP"
    done
}
