# SPDX-License-Identifier: Apache-2.0
"""Holds ebsp's GPT-2 against `transformers`, with the same weights.

usage: pretrained.py EBSP DUMP_SCORES MODEL_FOLDER
"""
import subprocess
import sys
import time

import torch
from transformers import AutoModelForCausalLM, AutoTokenizer

PROMPT = "The capital of France is a city of cafés, and"
TOKENS = 40


def output_of(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout


def main(ebsp, dump_scores, folder):
    tokenizer = AutoTokenizer.from_pretrained(folder)
    model = AutoModelForCausalLM.from_pretrained(folder).eval()
    prompt = tokenizer(PROMPT, return_tensors="pt")
    begun = time.perf_counter()
    tokens = model.generate(**prompt, max_new_tokens=TOKENS, do_sample=False)
    print(f"{(time.perf_counter() - begun) / TOKENS * 1e3:.1f} ms a token")
    text = output_of(ebsp, "generate", folder, PROMPT, "--tokens",
                     str(TOKENS), "--temperature", "0").decode()
    assert text == tokenizer.decode(tokens[0]) + "\n", text
    with torch.no_grad():
        want = model(tokens).logits[0]
    got = output_of(dump_scores, folder, *map(str, tokens[0].tolist()))
    got = torch.frombuffer(bytearray(got), dtype=torch.float32)
    off = (got.view_as(want) - want).abs().max().item()
    print(f"the same text; the scores are off by at most {off:.1e}")
    assert off < 1e-3


if __name__ == "__main__":
    main(*sys.argv[1:])
