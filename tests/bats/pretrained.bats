#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Public models of the Hugging Face hub, held against the libraries that they
# were made for.  Each case skips where its model cannot be downloaded.
# bats file_tags=slow
load ebsp
load python

# hub_file MODEL FILE: sets $file.
hub_file() {
    file=$(HF_HUB_OFFLINE=0 "$python" -c 'import sys, huggingface_hub as hub
print(hub.hf_hub_download(*sys.argv[1:]))' "$@") || skip "cannot download $1"
}

@test "the reference of the unit test equals the results of tokenizers" {
    need_newest_python
    "$python" "$EBSP_SRCDIR/tests/torch/tokens.py" reference |
        cmp - "$EBSP_SRCDIR/tests/torch/tokens.json"
}

@test "distilgpt2 has the scores and the greedy text of transformers" {
    local name
    need_newest_python
    for name in config.json tokenizer.json model.safetensors; do
        hub_file distilbert/distilgpt2 "$name"
    done
    # A program finds the installed jobs beside itself.
    cp "$EBSP_BUILDDIR/tests/torch/dump_scores" .
    ln -s "$EBSP_SRCDIR/models" .
    "$python" "$EBSP_SRCDIR/tests/torch/pretrained.py" "$EBSP" ./dump_scores \
        "${file%/*}"
}

@test "transformers loads a fine-tuned distilgpt2 with its tokenizer" {
    local name prompt='The capital of France is a city of cafés, and'
    need_newest_python
    for name in config.json tokenizer.json model.safetensors; do
        hub_file distilbert/distilgpt2 "$name"
    done
    expect 0 train gpt2 --init-from "${file%/*}" -r run -q -n 1 \
        --data "$EBSP_SRCDIR/LICENSE" --set 'input=[32]' --set data.windows=8
    expect 0 export run --hf net
    # The text ends before an empty line, which has two spellings in tokens.
    "$EBSP" generate run "$prompt" --tokens 10 --top-k 1 |
        "$python" "$EBSP_SRCDIR/tests/tools/gpt_agrees.py" hf net "$prompt"
}

@test "the tokenizers that tokenizers trains give its tokens and its text" {
    need_newest_python
    "$python" "$EBSP_SRCDIR/tests/torch/trained_tokenizers.py" \
        "$EBSP_BUILDDIR/tests/tools/tokenize"
}

@test "the tokens of GPT-2 are those of tokenizers" {
    need_newest_python
    hub_file distilbert/distilgpt2 tokenizer.json
    "$python" "$EBSP_SRCDIR/tests/torch/tokens.py" compare \
        "$EBSP_BUILDDIR/tests/tools/tokenize" "$file"
}

@test "the ResNets compute what timm computes with its weights" {
    local name agrees=$EBSP_SRCDIR/tests/torch/resnet_agrees.py
    need_newest_python
    needs timm
    "$python" "$agrees" samples
    for name in resnet18 resnet50; do
        hub_file "timm/$name.a1_in1k" model.safetensors
        # A run is needed for a model file; this one changes nothing.
        expect 0 train $name --init-from "$file" -r $name -q -n 1 --tune off \
            --epochs 1 --set optimizer.lr=1e-20 --set global_batch=2 \
            --set 'data={"type":"blobs","shape":[3,224,224],"classes":1000}' \
            --set data.train=2 --set data.test=2
        "$EBSP" predict $name x.npy --json --top 1000 |
            "$python" "$agrees" compare $name "$file" | sed 's/^/# /' >&3
        [ "${PIPESTATUS[1]}" -eq 0 ]
    done
}
