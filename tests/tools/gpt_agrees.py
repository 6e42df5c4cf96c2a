# SPDX-License-Identifier: Apache-2.0
"""Holds an exported GPT against what ebsp generate says.

usage: gpt_agrees.py onnx|pytorch|hf EXPORTED PROMPT < TEXT

TEXT is the prompt with the tokens that ebsp finds most probable behind it, and
no longer than the context.  But for hf, tokens must be bytes.
"""
import sys

import numpy
from export_agrees import run_pytorch


def run_onnx(path, x):
    import onnxruntime
    return onnxruntime.InferenceSession(path).run(["logits"], {"input": x})[0]


def run_hf(folder, x):
    import torch
    from transformers import AutoModelForCausalLM
    model, found = AutoModelForCausalLM.from_pretrained(
        folder, output_loading_info=True)
    assert not any(found.values()), found
    return model(torch.from_numpy(x)).logits.detach().numpy()


def main(program, model, prompt):
    text = sys.stdin.read().removesuffix("\n")
    start, tokens = list(prompt.encode()), list(text.encode())
    if program == "hf":
        from transformers import AutoTokenizer
        tokenizer = AutoTokenizer.from_pretrained(model)
        start, tokens = tokenizer.encode(prompt), tokenizer.encode(text)
        assert tokenizer.decode(tokens) == text
    run = {"onnx": run_onnx, "pytorch": run_pytorch, "hf": run_hf}[program]
    best = run(model, numpy.array([tokens, tokens]))[1].argmax(1).tolist()
    assert len(set(tokens[len(start):])) > 3, text
    assert best[len(start) - 1:-1] == tokens[len(start):], (best, tokens)


if __name__ == "__main__":
    main(*sys.argv[1:])
