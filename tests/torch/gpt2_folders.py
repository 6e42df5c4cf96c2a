# SPDX-License-Identifier: Apache-2.0
"""Holds ebsp against transformers, on tiny GPT-2 folders of every kind.

usage: gpt2_folders.py EBSP [KIND...]

Each folder must give the greedy text of transformers.  The folder that ebsp
exports from it must give transformers the same tokens and scores.
"""
import json
import os
import random
import subprocess
import sys

import tokenizers as tk
import torch
import transformers as tf

WORDS = "the a red small boat bird hill café sings waits near under".split()
PROMPT = "The cafe\u0301 <mask> 今天 red"
END = "<|endoftext|>"
CHATS = {"plain": "{{ messages[0].content }}\n",
         "eos": {"default": "{{ messages }}", "tool_use": "{{ tools }}"}}


def make_tokenizer(end, prefix=False, all_bytes=True, unknown=None, **parts):
    text = " ".join(random.Random(1).choices(WORDS, k=999))
    t = tk.Tokenizer(tk.models.BPE(unk_token=unknown))
    t.pre_tokenizer = tk.pre_tokenizers.ByteLevel(add_prefix_space=prefix)
    t.decoder = tk.decoders.ByteLevel()
    for name, part in parts.items():
        setattr(t, name, part)
    t.train_from_iterator([text], tk.trainers.BpeTrainer(
        vocab_size=290, show_progress=False,
        special_tokens=[end, "<s>"] + [unknown] * bool(unknown),
        initial_alphabet=tk.pre_tokenizers.ByteLevel.alphabet() * all_bytes))
    return t


def train_stock(kind):
    t = kind()
    is_unigram = kind is tk.SentencePieceUnigramTokenizer
    t.train_from_iterator(
        random.Random(1).choices(WORDS, k=999), vocab_size=290,
        show_progress=False, special_tokens=[END, "<unk>", "[UNK]"],
        **{"unk_token": "<unk>"} if is_unigram else {})
    return tk.Tokenizer.from_str(t.to_str())


def save_words(name, settings):
    """Writes the files of a BertTokenizer.  As in the vocabulary of the
    Chinese models, two lines end with a separator of lines."""
    words = ["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]", "\u2028",
             "##\u2028", "The", "cafe", "<", *WORDS, *"今天气", "##天", "##s",
             "##\u0301"]
    os.mkdir(name)
    with open(f"{name}/vocab.txt", "w", encoding="utf-8") as f:
        f.write("\n".join(words) + "\n")
    with open(f"{name}/tokenizer_config.json", "w") as f:
        json.dump(settings, f)
    return len(words)


def make(name, end=END, pad=0, shard="1GB", dtype=torch.float32, tokens=None,
         older=None, word=None, stock=None, bert=None, **config):
    t = train_stock(stock) if stock else make_tokenizer(end, **tokens or {})
    if bert is not None:  # the settings beside vocab.txt
        n_tokens = save_words(name, bert)
    elif older is not None:  # the settings beside vocab.json and merges.txt
        os.mkdir(name)
        t.model.save(name)
        if older:
            with open(f"{name}/tokenizer_config.json", "w") as f:
                json.dump(older, f)
    else:
        t.add_tokens([tk.AddedToken(x, **word) for x in ("he", "re", "red")]
                     if word else [])
        t.add_special_tokens([tk.AddedToken("<mask>", lstrip=True)])
        tf.PreTrainedTokenizerFast(
            tokenizer_object=t, eos_token=end,
            chat_template=CHATS.get(name)).save_pretrained(name)
    if bert is None:
        n_tokens = t.get_vocab_size()
    torch.manual_seed(1)
    model = tf.GPT2LMHeadModel(tf.GPT2Config(
        vocab_size=n_tokens + pad, n_positions=48, n_embd=32,
        n_layer=2, n_head=2, bos_token_id=0, eos_token_id=0,
        initializer_range=0.3, **config))
    with torch.no_grad():
        table = model.transformer.wte.weight
        table[n_tokens:] = 0
        if name in ("relu6", "gelu_10"):  # some values reach the limit
            model.transformer.h[0].mlp.c_fc.weight.mul_(5)
        for learned in model.transformer.h[0].mlp.act.parameters():
            learned.add_(0.5)
        if name == "eos":  # its best token is always the end
            model.transformer.ln_f.weight.zero_()
            model.transformer.ln_f.bias.copy_(table[0].mul_(5))
    model.config.tie_word_embeddings |= name == "tied-in-name"
    if name == "base":
        model = model.transformer
    model.to(dtype).save_pretrained(name, max_shard_size=shard)


KINDS = {
    "plain": {},
    "base": {},
    "older": {"older": {}},
    "older-bos": {"older": {"add_bos_token": True}},
    "older-both": {"older": {"add_bos_token": True, "bos_token": "<s>",
                             "add_eos_token": True}},
    "bert": {"bert": {"tokenizer_class": "BertTokenizer"}},
    "bert-cased": {"tokenizer_class": "BertTokenizerFast", "bert": {
        "do_lower_case": False, "tokenize_chinese_chars": False}},
    "bert-accents": {"tokenizer_class": "BertTokenizer", "bert": {
        "strip_accents": False, "unk_token": "<", "sep_token": "hill"}},
    "single-word": {"word": {"single_word": True, "rstrip": True}},
    "float16": {"dtype": torch.float16},
    "by-block": {"scale_attn_by_inverse_layer_idx": True,
                 "reorder_and_upcast_attn": True},
    "unscaled": {"scale_attn_weights": False},
    "only-by-block": {"scale_attn_weights": False,
                      "scale_attn_by_inverse_layer_idx": True},
    **{name: {"activation_function": name} for name in (
        "gelu_fast", "gelu_pytorch_tanh", "quick_gelu", "silu", "swish",
        "mish", "leaky_relu", "tanh", "sigmoid", "relu2", "relu6", "linear",
        "gelu_10", "hardswish", "laplace", "sqrtsoftplus", "prelu", "xielu")},
    **{kind.__name__: {"stock": kind} for kind in (
        tk.CharBPETokenizer, tk.SentencePieceBPETokenizer,
        tk.SentencePieceUnigramTokenizer, tk.BertWordPieceTokenizer)},
    "padded": {"pad": 20},
    "eos": {"end": "<eos>"},
    "sharded": {"shard": "40KB", "tie_word_embeddings": False},
    "half": {"dtype": torch.bfloat16},
    "erf": {"activation_function": "gelu", "n_inner": 40},
    "relu": {"activation_function": "relu", "layer_norm_epsilon": 0.1},
    "cross": {"add_cross_attention": True},
    "tied-in-name": {"tie_word_embeddings": False},
    "prefix": {"tokens": {"prefix": True, "normalizer": tk.normalizers.NFC()}},
    "few-bytes": {"tokens": {"all_bytes": False}},
    "whitespace": {"tokens": {
        "all_bytes": False, "unknown": "[UNK]", "decoder": None,
        "pre_tokenizer": tk.pre_tokenizers.Whitespace()}},
    "metaspace": {"tokens": {
        "all_bytes": False, "decoder": tk.decoders.Metaspace(),
        "pre_tokenizer": tk.pre_tokenizers.Metaspace()}},
    "roberta": {"tokens": {
        "normalizer": tk.normalizers.Sequence([]),
        "post_processor": tk.processors.RobertaProcessing(
            (END, 0), ("<s>", 1))}},
}


def continue_text(folder):
    """Returns the text, and the scores at each position of the prompt."""
    tokenizer = tf.AutoTokenizer.from_pretrained(folder)
    model = tf.AutoModelForCausalLM.from_pretrained(folder).float()
    start = torch.tensor([tokenizer.encode(PROMPT)])
    new = model.generate(start, attention_mask=torch.ones_like(start),
                         max_new_tokens=12, do_sample=False)[0, len(start[0]):]
    # Spaces depend on the tokens before.
    known = start[0].tolist()
    text = tokenizer.decode(known + [t for t in new.tolist() if t != 0])
    text = PROMPT + text[len(tokenizer.decode(known)):]
    return text, model(start).logits


def describe(folder):
    tokenizer = tf.AutoTokenizer.from_pretrained(folder)
    model = json.loads(tokenizer.backend_tokenizer.to_str())["model"]
    return model["vocab"], tokenizer.chat_template


def main(ebsp, *names):
    tf.logging.set_verbosity_error()
    tf.logging.disable_progress_bar()
    for name in names or KINDS:
        make(name, **KINDS[name])
        theirs, scores = continue_text(name)
        ours = subprocess.check_output(
            [ebsp, "generate", name, PROMPT, "--tokens=12", "--top-k=1"])
        subprocess.check_call([ebsp, "export", name, "--hf", "exported"])
        assert ours.decode()[:-1] == theirs, (name, ours.decode(), theirs)
        again, scores_again = continue_text("exported")
        assert again == theirs, name
        assert describe("exported") == describe(name), name
        assert torch.allclose(scores_again, scores, atol=1e-4), name
        print(name, json.dumps(theirs))


if __name__ == "__main__":
    main(*sys.argv[1:])
