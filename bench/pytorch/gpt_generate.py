# SPDX-License-Identifier: Apache-2.0
"""Times the greedy generation of `transformers`, for bench/language.py.

usage: gpt_generate.py MODEL PROMPT TOKENS

Each line of the input is a number of threads.  The answer is a line of JSON,
with the text and the milliseconds of a token after the first.
"""
from __future__ import annotations

import json
import sys
import time
from importlib import import_module

import torch

from processes import describe_torch


class Clock:
    """A streamer: it is handed the prompt, and then each token."""

    def __init__(self) -> None:
        self.times: list[float] = []

    def put(self, _: torch.Tensor) -> None:
        self.times.append(time.perf_counter())

    def end(self) -> None:
        del self.times[0]


def main(name: str, prompt: str, n_tokens: str) -> None:
    transformers = import_module("transformers")  # mypy need not have it
    tokenizer = transformers.AutoTokenizer.from_pretrained(name)
    model = transformers.AutoModelForCausalLM.from_pretrained(name).eval()
    options = {**tokenizer(prompt, return_tensors="pt"), "do_sample": False,
               "pad_token_id": tokenizer.eos_token_id}
    model.generate(**options, max_new_tokens=2)  # warms up
    print(f"{describe_torch()}, transformers {transformers.__version__}",
          flush=True)
    for line in sys.stdin:
        torch.set_num_threads(int(line))
        clock = Clock()
        tokens = model.generate(**options, max_new_tokens=int(n_tokens),
                                streamer=clock)
        ms = (clock.times[-1] - clock.times[0]) * 1e3 / (len(clock.times) - 1)
        print(json.dumps({"ms": ms, "text": tokenizer.decode(tokens[0])}),
              flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
