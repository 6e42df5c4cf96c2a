# SPDX-License-Identifier: Apache-2.0
"""Holds ebsp against `tokenizers`, on the tokenizers that this library trains.

usage: trained_tokenizers.py TOKENIZE [TEXT]

Each must give the same tokens, however the text is cut into pieces, and the
same text for these and for random tokens.  TEXT is a file to try besides.
"""
import array
import json
import random
import subprocess
import sys

import tokenizers as tk
from tokenizers import decoders as d, normalizers as n, pre_tokenizers as p

from tokens import TEXTS

UNKNOWN = "[UNK]"
SPECIAL = [UNKNOWN, "<|endoftext|>", "[CLS]", "[SEP]"]
BYTES = [f"<0x{byte:02X}>" for byte in range(256)]
BEHAVIORS = ("isolated", "removed", "merged_with_previous", "merged_with_next",
             "contiguous")
# Constructs that PCRE2 reads in another way.  The first is BLOOM's.
EXPRESSIONS = (r" ?[^(\s|[.,!?…。，、।۔،])]+", r"\w+|[^\w\s]+", r"\W",
               r"\p{Han}+|[\p{Greek}\P{Latin}]{1,2}+", r"\S\s*$|.\n\z",
               r"[\u3040-\u30ff\x61-\x{65}\v]+|(?>t+)h")


def train(text, model, trainer, options=None, added=(), **parts):
    t = tk.Tokenizer(model)
    for name, part in parts.items():
        setattr(t, name, part)
    t.train_from_iterator(text.splitlines(True), trainer(**{
        "vocab_size": len(set(text)) + 700, "show_progress": False,
        "special_tokens": SPECIAL, **(options or {})}))
    t.add_tokens(list(added))
    return t


def bpe(text, marks=None, **parts):
    return train(text, tk.models.BPE(unk_token=UNKNOWN, **marks or {}),
                 tk.trainers.BpeTrainer, marks, **parts)


def unigram(text, **parts):
    return train(text, tk.models.Unigram(), tk.trainers.UnigramTrainer,
                 {"unk_token": UNKNOWN}, **parts)


def word_piece(text, **parts):
    return train(text, tk.models.WordPiece(), tk.trainers.WordPieceTrainer,
                 **parts)


def word_level(text, **parts):
    return train(text + " " + UNKNOWN, tk.models.WordLevel(unk_token=UNKNOWN),
                 tk.trainers.WordLevelTrainer, **parts)


def falling_back(t):
    """Gives the model tokens for bytes, as SentencePiece does."""
    file = json.loads(t.to_str())
    vocab = file["model"]["vocab"]
    if isinstance(vocab, list):
        vocab += [[byte, 0.0] for byte in BYTES]
    else:
        vocab.update({byte: len(vocab) + i for i, byte in enumerate(BYTES)})
    file["model"].update(byte_fallback=True, fuse_unk=True)
    return tk.Tokenizer.from_str(json.dumps(file))


def stock(text):
    """The classes of the library, as it trains them."""
    for kind in (tk.CharBPETokenizer, tk.SentencePieceBPETokenizer,
                 tk.SentencePieceUnigramTokenizer, tk.BertWordPieceTokenizer,
                 tk.ByteLevelBPETokenizer):
        t = kind()
        is_unigram = kind is tk.SentencePieceUnigramTokenizer
        t.train_from_iterator(
            text.splitlines(True), vocab_size=len(set(text)) + 700,
            show_progress=False,
            **{"unk_token": "<unk>"} if is_unigram else {})
        yield kind.__name__, tk.Tokenizer.from_str(t.to_str())


def assembled(text):
    for model in (bpe, unigram, word_piece, word_level):
        for cutter, decoder in (
                (p.Whitespace(), d.WordPiece()), (p.WhitespaceSplit(), None),
                (p.Metaspace(), d.Metaspace()),
                (p.ByteLevel(), d.ByteLevel())):
            yield f"{model.__name__} {type(cutter).__name__}", model(
                text, pre_tokenizer=cutter, decoder=decoder)
    yield "marks", bpe(
        text, {"continuing_subword_prefix": "##", "end_of_word_suffix": "@"},
        pre_tokenizer=p.Whitespace(),
        decoder=d.Sequence([d.BPEDecoder("@"), d.WordPiece()]))
    yield "no prefix", word_piece(
        text, options={"continuing_subword_prefix": ""},
        pre_tokenizer=p.Whitespace(), decoder=d.WordPiece(""))
    for model in (bpe, unigram):
        yield f"{model.__name__} with bytes", falling_back(model(
            text, normalizer=n.Sequence([n.Prepend("▁"), n.Replace(" ", "▁")]),
            decoder=d.Sequence([d.Replace("▁", " "), d.ByteFallback(),
                                d.Fuse(), d.Strip(" ", 1, 0)])))


def changed(text):
    """One BPE with other steps.  It has learned without cuts, so that a wrong
    cut gives other tokens."""
    file = bpe(text).to_str()
    steps = [{"normalizer": x, "pre_tokenizer": p.Metaspace(
        prepend_scheme="first", split=False)} for x in (
            n.BertNormalizer(), n.BertNormalizer(False, False, True, False),
            n.Strip(), n.Strip(left=False), n.Nmt(), n.ByteLevel(),
            n.Replace(" ", ""), n.Prepend(""),
            n.Sequence([n.Replace(tk.Regex(r"\s+"), " "), n.NFKC(), n.Strip(),
                        n.Lowercase()]))]
    steps += [{"pre_tokenizer": p.Split(tk.Regex("[ ,.e]"), behavior, invert)}
              for behavior in BEHAVIORS for invert in (False, True)]
    steps += [{"pre_tokenizer": p.Split(tk.Regex(regex), "isolated")}
              for regex in EXPRESSIONS]
    steps += [{"pre_tokenizer": x} for x in (
        p.CharDelimiterSplit("e"), p.FixedLength(3), p.UnicodeScripts(),
        p.Sequence([p.UnicodeScripts(), p.Metaspace(prepend_scheme="first")]),
        p.Sequence([p.Metaspace(), p.Punctuation("contiguous")]))]
    steps += [{"pre_tokenizer": p.Sequence([p.ByteLevel(), p.Digits()]),
               "decoder": d.ByteLevel()}]
    steps += [{"decoder": x} for x in (
        d.ByteLevel(), d.BPEDecoder("e"), d.Metaspace("e"),
        d.Replace("e", ""), d.CTC("a", "e"),
        d.Sequence([d.CTC("e", cleanup=False), d.WordPiece()]),
        d.Sequence([d.Fuse(), d.Replace(tk.Regex("e +"), "-")]))]
    for parts in steps:
        t = tk.Tokenizer.from_str(file)
        for name, part in parts.items():
            setattr(t, name, part)
        t.add_tokens(["IT'S", "SAID"])
        yield str(parts), t


def compare(tokenize, name, t, text):
    def run(how, data):
        return subprocess.check_output([tokenize, "t.json", how], input=data)

    t.save("t.json")
    t = tk.Tokenizer.from_file("t.json")
    theirs = t.encode(text).ids
    for step in ("3", "1000000"):
        ours = array.array("I", run(step, text.encode())).tolist()
        at = next((i for i, (a, b) in enumerate(zip(ours, theirs)) if a != b),
                  min(len(ours), len(theirs)))
        assert ours == theirs, (name, step, *(
            [t.id_to_token(x) for x in ids[max(at - 3, 0):at + 4]]
            for ids in (ours, theirs)))
    for ids in (theirs, random.Random(1).choices(
            range(t.get_vocab_size()), k=3000)):
        ours = run("decode", array.array("I", ids).tobytes()).decode()
        assert ours == t.decode(ids, False), name
    print(f"{name[:70]}: {len(theirs)} equal tokens")


def main(tokenize, path=None):
    text = "  " + "\n".join(TEXTS) + "\x01\ufffd\u200b .... 0000 do not \n"
    if path:
        with open(path, encoding="utf-8") as f:
            text += f.read()
    # Some characters and words stay unknown.
    learned = "".join(text.splitlines(True)[::max(2, len(text) // 20000)])
    for make in (stock, assembled, changed):
        for name, t in make(learned):
            compare(tokenize, name, t, text)


if __name__ == "__main__":
    main(*sys.argv[1:])
