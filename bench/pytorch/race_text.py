# SPDX-License-Identifier: Apache-2.0
"""What the scripts of bench/race_links.py share: a small GPT and its text.

Rank 0 appends a line to the file "losses" after each epoch: the steps, the
seconds without those of evaluations, and the loss on the text's last tenth.
"""
from __future__ import annotations

from pathlib import Path
from typing import Any, Callable

import torch
from torch import nn
from torch.functional import unique
from torch.utils.data import DataLoader, RandomSampler, TensorDataset

from gpt import GPT, Size
from race_work import EPOCHS, PLAN, Machine, describe

SIZE = Size(layers=2, heads=4, width=64, context=32, batch=32, vocabulary=0)
LEARNING_RATE, RISING_STEPS = 3e-3, 100
TEST_WINDOWS = 512


class Training:
    """The same model and mini-batches in every process."""

    def __init__(self, rank: int) -> None:
        raw = bytearray(Path(PLAN["text"]).read_bytes())
        alphabet, text = unique(torch.tensor(raw), return_inverse=True)
        cut, window = len(text) * 9 // 10, SIZE.context + 1
        data = TensorDataset(text[:cut].unfold(0, window, 1))
        sampler = RandomSampler(data, True, PLAN["epoch_steps"] * SIZE.batch,
                                torch.Generator().manual_seed(PLAN["seed"]))
        torch.manual_seed(PLAN["seed"])
        self.model: nn.Module = GPT(SIZE._replace(vocabulary=len(alphabet)))
        self.loader: Any = DataLoader(data, SIZE.batch, sampler=sampler)
        self.opt = torch.optim.AdamW(self.model.parameters(), LEARNING_RATE)
        self.schedule = torch.optim.lr_scheduler.LambdaLR(
            self.opt, lambda step: min(1, (step + 1) / RISING_STEPS))
        self.machine = Machine(rank)
        stride = max(window, (len(text) - cut) // TEST_WINDOWS)
        self.test = text[cut:].unfold(0, window, stride)
        self.steps, self.began = 0, self.machine.clock()
        describe(self.model)

    def train_on_share(self, model: nn.Module, ranks: int,
                       after_step: Callable[[int], None] | None = None
                       ) -> None:
        """The loop of an opponent: each rank has an equal part of a step."""
        for _ in range(EPOCHS):
            for step, (windows,) in enumerate(self.loader, self.steps + 1):
                share = windows.chunk(ranks)[self.machine.rank]
                self.opt.zero_grad(set_to_none=False)
                loss = model(share)
                if not Path("hurry").exists():
                    self.machine.compute(len(share))
                loss.backward()
                self.opt.step()
                self.schedule.step()
                if after_step:
                    after_step(step)
                self.machine.count(len(share))
            self.evaluate()

    def evaluate(self) -> None:
        """Call it after each epoch."""
        self.steps += PLAN["epoch_steps"]
        if self.machine.rank > 0:
            return
        stopped = self.machine.clock()
        with torch.no_grad():
            loss = float(self.model(self.test))
        with open("losses", "a") as log:
            log.write(f"{self.steps} {stopped - self.began} {loss}\n")
        self.machine.untimed += self.machine.clock() - stopped
