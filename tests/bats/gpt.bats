#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# A language model keeps its meaning: through --init-from, exports and stages.
# shellcheck disable=SC2154 # stderr and python are set by helpers
load ebsp
load python

setup() {
    ebsp_setup
    export XDG_CACHE_HOME=$PWD/cache
    printf 'a café by the sea. %.0s' {1..60} >text.txt
    jq .file "$EBSP_SRCDIR/tests/torch/tokens.json" >bpe.json
    quick=(-q -n 1 --epochs 1 --set data.windows=12)
    # Nothing is learned, so the run has the parameters that it began with.
    still=("${quick[@]}" --set optimizer.lr=1e-30)
}

# tiny [FILTER]: writes tiny.json, a gpt-small of 2 blocks and 16 units.
tiny() {
    jq '.input = [12] | .layers[1].repeat = 2 | del(.schedule, .["$schema"]) |
        (.. | objects | select(has("units")).units) |= . / 8 |
        (.. | objects | select(has("std")).std) = 0.3 |
        .layers[0].init = {type: "normal", std: 0.3} |
        .data.path = "text.txt" | '"${1:-.}" "$EBSP_SRCDIR/models/gpt-small.json" >tiny.json
}

loss_of() { ebsp eval "$1" --data "${2:-text.txt}" --all --json | jq_true .test_loss; }
said_by() { ebsp generate "$1" "${2-a caf}" --tokens 6 --seed 3; }
is_near() { jq -n "($1 - $2 | fabs) < 1e-5" | jq_true . >/dev/null; }

# pick WORD...: sets $picked.  A subshell would not move $RANDOM on.
pick() { picked=${*:RANDOM % $# + 1:1}; }

# Sets $change, a random change of tiny.json.
draw_model() {
    local block='.layers[1].layers'
    pick 1 2 3 && change=".layers[1].repeat = $picked"
    pick 1 2 4 && change+=" | ${block}[2].heads = $picked"
    pick null 1 && change+=" | ${block}[2] += ({scale: $picked} | del(.[] | nulls))"
    pick 8 24 && change+=" | ${block}[6].units = $picked"
    pick 'gelu"' 'gelu", approximate: "tanh"' 'relu"' 'tanh"' 'mish"' 'silu"' \
        'silu", beta: 1.702' 'leaky_relu"' 'prelu"' 'xielu"'
    change+=" | ${block}[7] = {name: \"mlp.act\", type: \"$picked}"
    pick 1e-5 0.01 && change+=" | (${block}[0, 5], .layers[2]).epsilon = $picked"
    pick true false && change+=" | ${block}[1, 6].bias = $picked"
    # Some of these biases have hardly a gradient.  From 0, even a rate of 1e-30 moves them.
    [ "$picked" = false ] || change+=" | ${block}[1, 6].bias_init = {type: \"constant\", value: 0.1}"
    pick true false && change+=" | ${block}[3].transposed = $picked"
    pick characters bytes bpe.json && change+=" | .data.tokenizer = \"$picked\""
    pick '"classes"' 448 && change+=" | .layers[0].tokens = $picked"
    pick '"unembedding"' '"dense", units: "classes", bias: false, name: "out"'
    change+=" | .layers[3] = {type: $picked}"
}

# bats test_tags=extra
@test "ebsp reads what it exports, and exports it again unchanged" {
    local seed=${EBSP_TEST_SEED:-1} change picked want model
    RANDOM=$seed
    for _ in {1..6}; do
        draw_model
        echo "EBSP_TEST_SEED=$seed: $change"
        rm -rf run tuned again hf module
        tiny "$change"
        expect 0 train tiny.json -r run "${quick[@]}"
        expect 0 export run --hf hf --pytorch module --onnx net.onnx --npz net.npz
        pick run module net.onnx net.npz
        expect 0 train gpt2 --data text.txt --init-from "$picked" -r tuned "${still[@]}"
        expect 0 train gpt-small --data text.txt --init-from hf -r again "${still[@]}"
        want=$(loss_of run)
        for model in hf module net.onnx net.npz tuned again; do
            is_near "$(loss_of $model)" "$want"
            [ "$(said_by $model)" = "$(said_by run)" ]
        done
        for model in hf net.onnx net.npz tuned; do
            expect 0 export $model --hf hf2
            diff -r hf hf2
        done
    done
}

@test "the ends of a document follow a model, and spare rows are never drawn" {
    local first
    tiny '.data.tokenizer = "bpe.json" | .layers[0].tokens = 9000'
    expect 0 train tiny.json -r run "${quick[@]}"
    expect 0 export run --hf hf
    for first in 1 2 3 4; do # each token that is drawn has a text
        [ "$(ebsp generate hf a --tokens 1 --temperature 99 -s $first)" != a ]
    done
    jq -n '{bos_token_id: 5, eos_token_id: [range(65; 81)]}' >hf/generation_config.json
    # transformers writes this number for a tokenizer without a limit.
    echo '{"model_max_length": 1000000000000000019884624838656}' >hf/tokenizer_config.json
    sed -i '1a "best": -Infinity, "max_length": 1000000000000000000000000000000,' hf/config.json
    expect 0 train gpt2 --data text.txt --init-from hf -r tuned "${quick[@]}"
    expect 0 export tuned --hf out
    json_true out/config.json '.bos_token_id == 5 and .eos_token_id == [range(65; 81)]'
    expect 0 generate tuned a --tokens 9999 --temperature 99
    [ "${#output}" -lt 999 ]
}

@test "rows of the embedding move with their tokens and stay with their positions" {
    local want
    tiny '.layers[3] = {type: "dense", name: "out", units: "classes", transposed: true}'
    expect 0 train tiny.json -r run "${quick[@]}"
    want=$(ebsp generate run 'a c' --tokens 8 --temperature 0)
    # Greedy text is the same as long as the new character is never the best.
    { cat text.txt && echo '!'; } >more.txt
    expect 3 train gpt-small --data more.txt --init-from run -r moved
    stderr_has 'more.txt:1: the character "!"'
    expect 0 train tiny.json --data more.txt --init-from run -r moved "${still[@]:1}" \
        --set data.tokenizer=characters --set 'input=[16]' --set layers.out.init=constant \
        --set 'layers.out.bias_init={"type": "constant", "value": -99}'
    stderr_has '12 keep their rows of wte.weight, 2 get new ones'
    stderr_has 'has 12 positions: the other 4 get new rows of wpe.weight'
    [ "$(ebsp generate moved 'a c' --tokens 8 --temperature 0)" = "$want" ]
    expect 0 train tiny.json --init-from run -r short "${still[@]:1}" --set 'input=[11]'
    [[ $stderr != *note:* ]]
    json_true short/job.json '.layers[0].positions == 12'
    expect 0 train gpt2 --data text.txt --init-from run --dry-run --set layers.h.repeat=3
    stderr_has 'initialized anew'
}

@test "a note tells what a model changes in a job of the user" {
    tiny
    expect 0 train tiny.json -r run "${quick[@]}"
    tiny '.layers[1].repeat = 3 | .layers[1].layers[6].units = 40'
    expect 0 train tiny.json --init-from run --dry-run
    stderr_has 'changes h.repeat from 3 to 2, h.0.mlp.c_fc.units from 40 to 64, h.1.'
    expect 0 train gpt2 --data text.txt --init-from run --dry-run
    [[ $stderr != *'that changes'* ]]
}

@test "stages get an output layer that begins as a copy of the embedding" {
    local stages=(-p swarm --set pipeline.stages=2 "${still[@]:1}" -n 2)
    tiny
    expect 0 train tiny.json -r whole "${still[@]}"
    expect 0 train tiny.json -r cut "${stages[@]}"
    stderr_has 'the output layer gets its own copy of the embedding'
    is_near "$(loss_of cut)" "$(loss_of whole)"
    expect 0 train tiny.json -r run "${quick[@]}" --seed 2
    expect 0 train gpt2 --data text.txt --init-from run -r tuned "${stages[@]}"
    is_near "$(loss_of tuned)" "$(loss_of run)"
    expect 3 train --resume run -p swarm --set pipeline.stages=2 -n 2
    stderr_has 'begin a new run with --init-from'
}

@test "an export leaves no mixture of two models, and a lost tokenizer is noted" {
    tiny
    expect 0 train tiny.json -r run "${quick[@]}"
    expect 0 export run --hf hf --pytorch module
    expect 2 export run --pytorch hf
    stderr_has 'hf has a config.json'
    expect 2 export run --hf module
    stderr_has 'module has a model.py'
    touch hf/{special_tokens_map,added_tokens}.json
    touch hf/{chat_template.jinja,model.safetensors.index.json,model-0000{1,2}-of-00002.safetensors}
    expect 0 export run --hf hf
    [ "$(echo hf/model* hf/*.jinja)" = 'hf/model.safetensors hf/*.jinja' ]
    [ ! -e hf/special_tokens_map.json ]
    [ ! -e hf/added_tokens.json ]
    rm hf/tokenizer.json
    expect 0 train tiny.json --init-from hf -r tuned "${still[@]:1}"
    stderr_has 'has no tokenizer that can be read'
}

@test "an export replaces no model of another type, nor the one that its run began with" {
    local model
    tiny
    expect 0 train tiny.json -r run "${quick[@]}"
    expect 0 export run --hf base
    expect 0 train tiny.json --init-from base -r tuned "${quick[@]}"
    for model in tuned tuned/checkpoint-*; do
        expect 2 export "$model" --hf ./base/
        stderr_has 'which is an input'
    done
    sed -i 's/"gpt2"/"bert"/' base/config.json
    expect 2 export run --hf base
    stderr_has 'a model of the type "bert"'
}

@test "merges.txt may have stray spaces, and a wrong line is named" {
    # The older form has no other added token, and both must draw from as many.
    jq '.added_tokens |= map(select(.content == "<|endoftext|>"))' bpe.json >plain.json
    tiny '.data.tokenizer = "plain.json"'
    expect 0 train tiny.json -r run "${quick[@]}"
    expect 0 export run --hf hf
    rm hf/tokenizer.json
    jq .model.vocab bpe.json >hf/vocab.json
    jq -r '" ", (.model.merges[] | join(" ") + " \r")' bpe.json >hf/merges.txt
    [ "$(said_by hf 'a boat')" = "$(said_by run 'a boat')" ]
    sed -i '3s/ / ? /' hf/merges.txt
    expect 3 generate hf a
    stderr_has 'merges.txt:3: expected two tokens of vocab.json'
}

@test "a vocab.txt is read as BertTokenizer reads it" {
    mkdir own
    printf '%s\r\n' '[PAD]' '[UNK]' '[CLS]' '[SEP]' '[MASK]' a cafe café 'by ' th '##e' 海 >own/vocab.txt
    tiny '.data.tokenizer = "own"'
    expect 0 train tiny.json -r run "${quick[@]}"
    expect 0 export run --hf hf
    json_true hf/tokenizer.json '.model.vocab.by == 8 and .normalizer.lowercase and
        [.post_processor.special_tokens[].ids[]] == [2, 3]'
    json_true hf/tokenizer_config.json '.mask_token == "[MASK]"'
    rm hf/tokenizer*.json
    cp own/vocab.txt hf
    [ "$(said_by hf 'The Café海')" = "$(said_by run 'The Café海')" ]
    # The settings of this class also count in place of those of a tokenizer.json.
    expect 0 export hf --hf cased
    echo '{"tokenizer_class": "BertTokenizerFast", "do_lower_case": false}' >cased/tokenizer_config.json
    expect 0 export cased --hf out
    json_true out/tokenizer.json '.normalizer.lowercase == false'
    # The default of transformers is an ordinary word here.
    seq 50300 >>own/vocab.txt
    echo '{"eos_token_id": 50256}' >own/config.json
    expect 0 train tiny.json -r large "${quick[@]}"
    expect 0 export large --hf out
    json_true out/config.json '.eos_token_id == null'
    echo '{"tokenizer_class": "BertJapaneseTokenizer"}' >hf/tokenizer_config.json
    expect 3 generate hf a
    stderr_has '"BertJapaneseTokenizer", but a vocab.txt is supported only for BertTokenizer'
}

@test "the dropout of a BPE is ignored with a note, and exported" {
    jq '.model.dropout = 0.5' bpe.json >drops.json
    tiny
    expect 0 train tiny.json -r plain "${quick[@]}" --set data.tokenizer=bpe.json
    expect 0 train tiny.json -r run "${quick[@]:1}" --set data.tokenizer=drops.json
    stderr_has '"dropout" is ignored'
    [ "$(loss_of run)" = "$(loss_of plain)" ]
    expect 0 export run --hf hf
    json_true hf/tokenizer.json '.model.dropout == 0.5'
    expect 0 generate hf a --tokens 1
    stderr_has '"dropout" is ignored'
}

@test "what a model lacks is named" {
    expect 3 train gpt2 --data text.txt
    stderr_has '--init-from'
    expect 3 train gpt2 --data text.txt --init-from nosuch
    stderr_has 'nosuch: no such file or folder'
    tiny '.data.tokenizer = "few.json"'
    jq '.model.vocab |= with_entries(.key |= sub("^Ą$"; "unused"))' bpe.json >few.json
    printf '\n\n\4' >>text.txt
    expect 0 train tiny.json -r run "${quick[@]}"
    stderr_has '(U+0004), and leaves it out'
    expect 0 generate run $'a\4 b\4 b\4' --tokens 1
    stderr_has '(U+0004), and leaves it out; 3 bytes or characters are lost in all'
    expect 3 generate run $'\4'
    stderr_has 'the prompt has no tokens: the tokenizer has no token for'
    expect 0 export run --hf hf
    echo '{"pad_token": "[PAD]"}' >hf/tokenizer_config.json
    expect 3 generate hf 'a [PAD]'
    stderr_has 'the prompt has the token "[PAD]"'
    sed -i 's/"gelu_new"/"other"/' hf/config.json
    expect 3 generate hf a
    stderr_has '"other" is not supported'
    echo '{"architecture": "resnet18"}' >hf/config.json
    expect 3 train gpt2 --data text.txt --init-from hf
    stderr_has 'a network of timm for photos'
}

@test "a huge perplexity is shown with an exponent" {
    tiny '.layers[0].init.std = 10'
    expect 0 train tiny.json -r run "${still[@]}"
    expect 0 eval run
    [[ $output =~ perplexity\ [0-9.]+e\+[0-9]+, ]]
}

@test "a warning tells where transformers would replace a part of the tokenizer" {
    local warning='of tokenizer.json, which transformers 5 ignores'
    change() { jq "$2" "hf/$1.json" >changed && mv changed "hf/$1.json"; }
    tiny '.data.tokenizer = "bpe.json"'
    expect 0 train tiny.json -r run "${quick[@]}"
    expect 0 export run --hf hf
    change tokenizer '.normalizer = null | .pre_tokenizer = {type: "ByteLevel", add_prefix_space: true}'
    change tokenizer_config 'del(.tokenizer_class, .add_prefix_space)'
    expect 0 export hf --hf plain
    [[ $stderr != *"$warning"* ]]
    jq_true '.pre_tokenizer.add_prefix_space == false' <plain/tokenizer.json
    expect 0 train tiny.json --init-from hf --dry-run
    change tokenizer '.normalizer = {type: "Lowercase"}'
    expect 0 train tiny.json --init-from hf -r tuned -n 1 --epochs 1 --set data.windows=12
    stderr_has "\"normalizer\" $warning"
    expect 0 export tuned --hf out
    expect 0 generate out a --tokens 1
    [[ $stderr != *"$warning"* ]]
    change tokenizer '.pre_tokenizer = {type: "Whitespace"}'
    change tokenizer_config '.tokenizer_class = "GPT2TokenizerFast"'
    expect 0 generate hf a --tokens 1
    stderr_has "\"pre_tokenizer\" $warning"
    change tokenizer '.model.ignore_merges = true'
    expect 0 export hf --hf out
    stderr_has "\"model\" $warning"
    change tokenizer_config '.tokenizer_class = "PreTrainedTokenizerFast"'
    expect 0 generate hf a --tokens 1
    [[ $stderr != *"$warning"* ]]
}

@test "a tokenizer that a job names has its settings, or the end of the model" {
    local name
    mkdir own
    jq '.added_tokens[1].content = "<eos>"' bpe.json | tee bare.json >own/tokenizer.json
    echo '{"eos_token": "<eos>", "pad_token": "<|end|>"}' >own/tokenizer_config.json
    tiny
    for name in own own/tokenizer.json; do
        rm -rf run
        expect 0 train tiny.json -r run "${quick[@]}" --set data.tokenizer=$name
        expect 0 export run --hf hf
        json_true hf/config.json '.eos_token_id == 420'
        json_true hf/tokenizer_config.json '.pad_token == "<|end|>"'
    done
    expect 0 train tiny.json -r tuned "${quick[@]}" --init-from hf --set data.tokenizer=bare.json
    expect 0 export tuned --hf out
    json_true out/config.json '.eos_token_id == 420'
    expect 0 train tiny.json --dry-run --init-from hf --set data.tokenizer=bytes
    stderr_has 'ends a document, but this tokenizer has none'
    expect 3 train tiny.json --set data.tokenizer=run
    stderr_has 'has neither a tokenizer.json'
}

@test "an ordinary token yields to the end that a tokenizer names, and an export keeps that" {
    local pair
    mkdir own
    cp bpe.json own/tokenizer.json
    echo '{"eos_token": "<new>"}' >own/tokenizer_config.json
    tiny '.data.tokenizer = "own"'
    for pair in '65 > 420' '420 == 420'; do
        rm -rf run
        echo "{\"eos_token_id\": ${pair%% *}}" >own/config.json
        expect 0 train tiny.json -r run "${quick[@]}"
        expect 0 export run --hf hf
        json_true hf/config.json ".eos_token_id ${pair#* }"
        json_true hf/tokenizer_config.json '.eos_token == "<new>"'
    done
}

@test "a run keeps its tokenizer in its job and in its first parameters" {
    tiny
    expect 0 train tiny.json -r run "${quick[@]}" --set data.tokenizer=bpe.json
    rm bpe.json
    expect 0 train --resume run -q --epochs 2
    expect 0 train tiny.json -r first "${quick[@]}"
    expect 0 train tiny.json -r tuned "${still[@]}" --init-from first --set data.tokenizer=characters
    # As many characters as before, but most have other numbers.
    tr y ! <text.txt >other.txt
    expect 0 train tuned/job.json --data other.txt --dry-run
    stderr_has 'init.safetensors: 11 keep their rows of wte.weight, 1 get new ones'
}

@test "a layer whose type is set takes no keys of another type from a model" {
    tiny '.layers[3] = {type: "dense", name: "lm_head", units: "classes", bias: false} |
        .layers[1].layers[7] = {name: "mlp.act", type: "silu", beta: 2}'
    expect 0 train tiny.json -r run "${quick[@]}"
    expect 0 train gpt-small --data text.txt --init-from run --dry-run \
        --set layers.lm_head.type=unembedding --set layers.h.0.mlp.act.type=gelu
}

# bats test_tags=slow
@test "ebsp computes what transformers does with each kind of GPT-2 folder" {
    need_newest_python
    "$python" "$EBSP_SRCDIR/tests/torch/gpt2_folders.py" "$EBSP"
}
