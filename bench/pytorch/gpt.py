# SPDX-License-Identifier: Apache-2.0
"""A small GPT-2 in PyTorch, as a reference for speed and loss.

It times a step with AdamW on random tokens, or trains on the bytes of a text
and prints the loss on the text's last tenth.
"""
from __future__ import annotations

import argparse
import math
import statistics
import sys
import time
from pathlib import Path
from typing import Any, NamedTuple

import torch
import torch.nn.functional as F
import torch.nn.init as init
from torch import Tensor, nn
from torch.functional import split, unique
from torch.nn.utils import clip_grad_norm_

from processes import describe_torch

LEARNING_RATE = 1e-3
STEPS, RISING_STEPS = 2000, 100  # of a training, and of its rate's warm-up
WARM_UP, LEAST_STEPS = 2, 3      # of a measurement of speed


class Size(NamedTuple):
    layers: int
    heads: int
    width: int
    context: int     # tokens that a prediction sees, at most
    batch: int       # windows in a step
    vocabulary: int


SIZES = {"small": Size(4, 4, 128, 64, 12, 65),
         "medium": Size(6, 6, 384, 256, 4, 8192)}


class Block(nn.Module):
    def __init__(self, width: int, heads: int) -> None:
        super().__init__()
        self.heads = heads
        self.n1 = nn.LayerNorm(width)
        self.qkv = nn.Linear(width, 3 * width)
        self.out = nn.Linear(width, width)
        self.n2 = nn.LayerNorm(width)
        self.up = nn.Linear(width, 4 * width)
        self.down = nn.Linear(4 * width, width)

    def forward(self, x: Tensor) -> Any:
        """Input and output are (batch, context, width)."""
        qkv = self.qkv(self.n1(x)).unflatten(2, (3, self.heads, -1))
        heads = F.scaled_dot_product_attention(*qkv.permute(2, 0, 3, 1, 4),
                                               is_causal=True)
        x = x + self.out(heads.transpose(1, 2).flatten(2))
        return x + self.down(F.gelu(self.up(self.n2(x)), approximate="tanh"))


class GPT(nn.Module):
    """The output layer shares its weights with the embedding of tokens."""

    def __init__(self, size: Size) -> None:
        super().__init__()
        self.token = nn.Embedding(size.vocabulary, size.width)
        self.place = nn.Embedding(size.context, size.width)
        self.norm = nn.LayerNorm(size.width)
        self.blocks = nn.Sequential(*[Block(size.width, size.heads)
                                      for _ in range(size.layers)])
        for name, p in self.named_parameters():
            if name.endswith(("out.weight", "down.weight")):
                init.normal_(p, std=0.02 / math.sqrt(2 * size.layers))
            elif p.dim() == 2:
                init.normal_(p, std=0.02)
            elif name.endswith("bias"):
                init.zeros_(p)

    def forward(self, windows: Tensor) -> Any:
        """Returns the mean loss on windows of (batch, context + 1) tokens."""
        x = self.blocks(self.token(windows[:, :-1]) + self.place.weight)
        logits = F.linear(self.norm(x), self.token.weight)
        return F.cross_entropy(logits.flatten(0, 1), windows[:, 1:].flatten())


class Trainer:
    def __init__(self, size: Size, is_compiled: bool) -> None:
        self.size, self.model = size, GPT(size)
        self.forward = torch.compile(self.model) if is_compiled else self.model
        self.params = list(self.model.parameters())
        groups: list[dict[str, Any]] = [
            {"params": [p for p in self.params if p.dim() == 2]},
            {"params": [p for p in self.params if p.dim() < 2],
             "weight_decay": 0}]
        options: dict[str, Any] = {"betas": (0.9, 0.99), "weight_decay": 0.1,
                                   "fused": True}
        self.opt = torch.optim.AdamW(groups, LEARNING_RATE, **options)

    def step(self, windows: Tensor, is_clipped: bool) -> None:
        self.opt.zero_grad()
        self.forward(windows).backward()
        if is_clipped:
            clip_grad_norm_(self.params, 1.0)
        self.opt.step()


def learning_rate(step: int) -> float:
    """The rate rises linearly, then falls to a tenth along a cosine."""
    done = max(step - RISING_STEPS, 0) / (STEPS - RISING_STEPS)
    return LEARNING_RATE * min((step + 1) / RISING_STEPS,
                               0.1 + 0.45 * (1 + math.cos(math.pi * done)))


def train(trainer: Trainer, text: Tensor) -> None:
    size, cut = trainer.size, len(text) * 9 // 10
    windows = text[:cut].unfold(0, size.context + 1, 1)
    began = time.perf_counter()
    for step in range(STEPS):
        for group in trainer.opt.param_groups:
            group["lr"] = learning_rate(step)
        trainer.step(windows[torch.randint(len(windows), [size.batch])],
                     is_clipped=True)
    seconds = time.perf_counter() - began

    test = text[cut:].unfold(0, size.context + 1, size.context)
    with torch.no_grad():
        total = sum(trainer.model(part) * len(part)
                    for part in split(test, 128))
    print(f"loss {total / len(test):.4f} seconds {seconds:.0f}")


def time_step(trainer: Trainer, least_steps: int,
              least_seconds: float = 0) -> float:
    """Returns the median of the seconds of steps on random tokens."""
    size = trainer.size
    windows = torch.randint(size.vocabulary, [size.batch, size.context + 1])
    times: list[float] = []
    while len(times) < least_steps or sum(times) < least_seconds:
        began = time.perf_counter()
        trainer.step(windows, is_clipped=False)
        times.append(time.perf_counter() - began)
    return statistics.median(times)


def measure(trainer: Trainer, least_seconds: float) -> None:
    size = trainer.size
    time_step(trainer, WARM_UP)
    seconds = time_step(trainer, LEAST_STEPS, least_seconds)
    tokens = size.batch * size.context
    # Of the attention only the causal half counts.
    flop = 6 * tokens * size.width * (
        size.layers * (12 * size.width + size.context) + size.vocabulary)
    print(f"ms/step={seconds * 1e3:.1f} tokens/s={tokens / seconds:.0f} "
          f"GFLOP/s={flop / seconds / 1e9:.1f}")


def take_turns(size: Size, modes: list[str], least_seconds: float) -> None:
    trainers = {mode: Trainer(size, mode == "compiled") for mode in modes}
    for trainer in trainers.values():
        time_step(trainer, WARM_UP)
    print(describe_torch(), flush=True)
    for line in sys.stdin:
        seconds = time_step(trainers[line.strip()], LEAST_STEPS, least_seconds)
        print(seconds * 1e3, flush=True)


def main() -> None:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("size", choices=SIZES)
    p.add_argument("--threads", type=int, default=1)
    p.add_argument("--secs", type=float, default=5, help="how long to measure")
    p.add_argument("--compile", action="store_true", help="use torch.compile")
    p.add_argument("--train", type=Path, metavar="TEXT",
                   help=f"train on this file for {STEPS} steps")
    p.add_argument("--turns", nargs="+", choices=["eager", "compiled"],
                   help="warm up these modes; then answer each line of the "
                   "input that names one with the milliseconds of its step")
    p.add_argument("--seed", type=int, default=1)
    args = p.parse_args()
    torch.set_num_threads(args.threads)
    torch.manual_seed(args.seed)

    size = SIZES[args.size]
    if args.turns:
        take_turns(size, args.turns, args.secs)
        return
    print(describe_torch())
    if args.train:
        alphabet, text = unique(torch.tensor(list(args.train.read_bytes())),
                                return_inverse=True)
        size = size._replace(vocabulary=len(alphabet))
        train(Trainer(size, args.compile), text)
    else:
        measure(Trainer(size, args.compile), args.secs)


if __name__ == "__main__":
    main()
