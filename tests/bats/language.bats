#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Language models from end to end: text as data, policies, and ebsp generate.
load ebsp

# lm.json is a tiny GPT, and text.txt one sentence again and again.
setup() {
    ebsp_setup
    export XDG_CACHE_HOME=$PWD/cache
    printf 'a café by the sea. %.0s' {1..100} >text.txt
    cat >lm.json <<'END'
{"input": [8], "layers": [
  {"type": "embedding", "name": "e", "tokens": "classes", "units": 16},
  {"type": "layernorm"},
  {"type": "dense", "units": 48},
  {"type": "attention", "name": "a", "heads": 2},
  {"type": "add", "name": "b", "input": ["e", "a"]},
  {"type": "dense", "units": 32},
  {"type": "gelu", "approximate": "tanh"},
  {"type": "dense", "name": "d", "units": 16},
  {"type": "add", "input": ["b", "d"]},
  {"type": "unembedding"},
  {"type": "softmax_cross_entropy"}],
 "data": {"type": "text", "path": "text.txt", "windows": 400},
 "global_batch": 8, "epochs": 4, "workers": 2,
 "optimizer": {"type": "adam", "lr": 0.01}}
END
}

tokens_of() {
    "$EBSP" data show lm.json --json "$@" | jq -c 'del(.data, .note)'
}

@test "a model learns a text, and its file alone continues it" {
    expect 0 train lm.json -r run
    [[ $output == *"test loss 0."*", perplexity 1."* ]]
    expect 0 replay run
    cp run/checkpoint-*/model.safetensors .
    expect 0 eval model.safetensors --data text.txt --all --json
    jq_true '.samples == 237 and .perplexity < 1.5' <<<"$output"
    rm -r run text.txt cache
    # longer than the context
    expect 0 generate model.safetensors 'a caf' --temperature 0 --tokens 32
    [ "$output" = "a café by the sea. a café by the sea." ]
    [ "$("$EBSP" generate model.safetensors a --temperature 9 -s 2)" = \
        "$("$EBSP" generate model.safetensors a --temperature 9 -s 2)" ]
    [ "$("$EBSP" generate model.safetensors a --temperature 9 -s 2)" != \
        "$("$EBSP" generate model.safetensors a --temperature 9 -s 3)" ]
    expect 3 generate model.safetensors 'a zoo'
    stderr_has 'the prompt'
    expect 3 predict model.safetensors x.csv
    stderr_has 'ebsp generate'
}

@test "encodings, gzip and folders give the same tokens" {
    local want name
    want=$(tokens_of)
    [[ $want == *'"training":1710,"test":190'* ]]
    iconv -f UTF-8 -t UTF-16 text.txt >wide.txt
    iconv -f UTF-8 -t CP1252 text.txt >old.txt
    gzip -k text.txt
    mkdir -p parts/more
    head -c 20 text.txt >parts/a
    tail -c +21 text.txt >parts/more/b
    echo hidden >parts/.c
    for name in wide.txt old.txt text.txt.gz parts; do
        [ "$(tokens_of --set "data.path=$name")" = "$want" ]
    done
    tokens_of --set data.tokenizer=bytes | jq_true '.tokens == 256 and .test == 200'
}

@test "a text that does not fit is refused with the cause" {
    printf 'one\ntwo\0' >binary
    expect 3 train lm.json -r run --data binary
    stderr_has 'binary:2: a zero byte'
    : >empty
    expect 3 train lm.json -r run --data empty
    stderr_has 'empty: no text'
    expect 3 train lm.json -r run --set 'input=[190]'
    stderr_has '190 tokens for testing, but a context of 190 needs 191'
    expect 3 train lm.json -r run --set layers.e.tokens=9
    stderr_has 'the embedding has 9 tokens, the tokenizer of the text 12'
    expect 3 train lm.json -r run --set 'data={"type": "blobs"}'
    stderr_has 'an embedding needs data of the type "text"'
}

@test "fine-tuning keeps the tokens of the model, also when it is resumed" {
    expect 0 train lm.json -r first -q --epochs 1
    printf 'the sea %.0s' {1..100} >fewer.txt
    expect 0 train lm.json -r run -q --epochs 1 --data fewer.txt \
        --init-from first --set data.validation=0.2
    json_true run/job.json '.layers[0].tokens == 12'
    rm -r first
    expect 0 train --resume run -q --epochs 2
    expect 0 generate run café --tokens 1
}

@test "a run goes on without the folder of the hub that gave it its tokenizer" {
    mkdir hub
    echo '{}' >hub/config.json
    jq .file "$EBSP_SRCDIR/tests/torch/tokens.json" >tokenizer.json
    expect 0 train lm.json -r first -q --epochs 1 --set data.windows=16 \
        --set data.tokenizer=tokenizer.json
    cp first/checkpoint-*/model.safetensors hub
    expect 3 generate hub a
    stderr_has 'hub has no tokenizer.json'
    mv tokenizer.json hub
    expect 0 train lm.json -r run -q --epochs 1 --set data.windows=16 \
        --init-from hub
    rm -r hub cache
    expect 0 train --resume run -q --epochs 2
    expect 0 replay run
}

# bats test_tags=extra
@test "every policy trains a language model in virtual time" {
    local policy
    for policy in bsp balance elasticbsp asp ssp dssp backup kasync salf \
        local:steps=4 fedbuff blend subnet gossip adpsgd; do
        expect 0 simulate --train lm.json -n 4 --speeds 'all:100;0:200' \
            -p "$policy" --json -q
        # Guessing by the frequencies of the characters gives 2.2.
        jq_true '[.. | .test_loss? | numbers] | last < 2' <<<"$output" || {
            echo "$policy: $output" && return 1
        }
    done
}

# bats test_tags=heavy,extra
@test "a run on a text survives faults, and parameter servers" {
    expect 0 chaos lm.json -n 3 --mtbf 0.5 --pace 10
    expect 0 train lm.json -r run -q --servers 2
    expect 0 replay run
}
