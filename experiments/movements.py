#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Which weight should the movement of a worker have in the common model?

This simulates whole steps on unequal workers in virtual time, in NumPy and
without ebsp. For each step a worker pulls the common model and steps its own
optimizer. Its movement, times the weight, is added to the common model.
The program prints experiments/results/movements.md, and needs about four
minutes of one processor.
"""
from __future__ import annotations

import argparse
import heapq
import itertools
import math
import sys
from pathlib import Path
from typing import Any, Iterator, NamedTuple

import numpy as np
from numpy.typing import NDArray

sys.dont_write_bytecode = True
from gossip_numpy import Samples  # noqa: E402

Array = NDArray[Any]
Batch = tuple[Array, Array]

STEPS, HIDDEN, SEEDS = 600, 48, (1, 2, 3)
RATES = {"AdamW": [1e-3 * 2 ** i for i in range(8)],
         "SGD": [2.5e-3 * 2 ** i for i in range(11)]}
FACTORS = {"best / 10": 1 / 10, "best / 3": 1 / 3, "best": 1, "best × 3": 3}
WEIGHTS = {2: (1, 0.85, 0.71, 0.5),
           4: (1, 0.85, 0.71, 0.5, 0.25),
           8: (1, 0.71, 0.5, 0.35, 0.25, 0.125),
           16: (1, 0.71, 0.5, 0.35, 0.25, 0.0625)}
SCENES = [*(("asp", n) for n in WEIGHTS), ("bsp", 8)]
HEAD = f"""\
# The weight of a movement

`experiments/movements.py DATA` makes this page. A network with one hidden
layer is pretrained, and then fine-tuned for {STEPS} steps.

* **digits**: it has learned MNIST, and now learns the transposed digits, with
  8 in a step, at a constant rate.
* **text**: it has briefly learned to predict the next letter in the first
  half of tiny-shakespeare. It goes on in the second half, with one window of
  48 letters in a step, at a rate that falls linearly to zero.

Half of the workers have the speed 1, and the others 0.4. Under `asp` nobody
waits, and under `bsp` the movements of a round are summed. SGD has the
momentum 0.9, and no gradient is clipped. The best rate is that of the program
alone, among rates that are a factor of 2 apart.

A figure is the fall of the held-out loss, in % of its fall when the program
runs alone at the same rate with the same samples. It is the mean of
{len(SEEDS)} seeds, with half of their range behind it. "rises" means that the
mean loss has ended above its start. Most of the fall on the digits comes in
the first steps, so the text is the harder test.
"""


def split(model: Array, n_classes: int) -> list[Array]:
    """Returns views of the weights and biases of both layers."""
    last = (HIDDEN + 1) * n_classes
    first = model[:-last].reshape(-1, HIDDEN)
    second = model[-last:].reshape(-1, n_classes)
    return [first[:-1], first[-1], second[:-1], second[-1]]


class Task:
    """Samples and a pretrained model. The first samples are for pretraining,
    and the last tenth is held out."""

    name: str
    n_inputs: int
    n_classes: int
    n_pretraining_steps: int
    decays: bool

    def draw(self, rng: np.random.Generator, low: float, high: float) -> Batch:
        """Returns a mini-batch from between two fractions of the data."""
        raise NotImplementedError

    def prepare(self) -> None:
        rng = np.random.default_rng(0)
        size = (self.n_inputs + 1) * HIDDEN + (HIDDEN + 1) * self.n_classes
        self.start = rng.normal(0, 0.1, size).astype(np.float32)
        optimizer = Optimizer("AdamW", self.start)
        for _ in range(self.n_pretraining_steps):
            self.start += optimizer.move(self.start, self.gradient(
                self.start, self.draw(rng, 0, 0.5)), 3e-3)
        x, y = zip(*(self.draw(rng, 0.9, 1) for _ in range(400)))
        self.test = np.concatenate(x), np.concatenate(y)
        self.first_loss = self.loss(self.start)
        self.batches = {
            seed: [self.draw(rng, 0.5, 0.9) for _ in range(STEPS)]
            for seed in SEEDS}

    def forward(self, model: Array, x: Array) -> tuple[Array, Array]:
        """Returns the hidden values and the logarithms of probabilities."""
        w1, b1, w2, b2 = split(model, self.n_classes)
        hidden = np.maximum(x @ w1 + b1, 0)
        logits: Array = hidden @ w2 + b2
        logits -= logits.max(1, keepdims=True)
        return hidden, logits - np.log(np.exp(logits).sum(1, keepdims=True))

    def loss(self, model: Array) -> float:
        x, y = self.test
        return -float(self.forward(model, x)[1][np.arange(len(y)), y].mean())

    def gradient(self, model: Array, batch: Batch) -> Array:
        x, y = batch
        hidden, logs = self.forward(model, x)
        d2 = np.exp(np.maximum(logs, -30))  # denormal numbers would be slow
        d2[np.arange(len(y)), y] -= 1
        d2 /= len(y)
        d1 = (d2 @ split(model, self.n_classes)[2].T) * (hidden > 0)
        return np.concatenate([(x.T @ d1).ravel(), d1.sum(0),
                               (hidden.T @ d2).ravel(), d2.sum(0)])


class Digits(Task):
    name, n_inputs, n_classes = "digits", 196, 10
    n_pretraining_steps, decays = 2000, False

    def __init__(self, data: Path) -> None:
        samples = Samples(data / "mnist", "train")
        self._x = samples.x.reshape(-1, 14, 2, 14, 2).mean((2, 4))
        self._y = samples.y
        later = self._x[len(self._y) // 2:]
        later[:] = later.transpose(0, 2, 1).copy()

    def draw(self, rng: np.random.Generator, low: float, high: float) -> Batch:
        n = len(self._y)
        rows = rng.integers(int(low * n), int(high * n), size=8)
        return self._x[rows].reshape(8, -1), self._y[rows]


class Text(Task):
    """The inputs are the last three letters."""

    name, n_inputs, n_classes = "text", 3 * 65, 65
    n_pretraining_steps, decays = 100, True

    def __init__(self, data: Path) -> None:
        text = np.fromfile(data / "tiny-shakespeare.txt", np.uint8)
        self._letters = np.unique(text, return_inverse=True)[1]
        self._codes = np.eye(self.n_classes, dtype=np.float32)

    def draw(self, rng: np.random.Generator, low: float, high: float) -> Batch:
        n = len(self._letters) - 48 - 3
        places = rng.integers(int(low * n), int(high * n)) + np.arange(48)
        rows = self._letters[places[:, None] + np.arange(4)]
        return self._codes[rows[:, :3]].reshape(48, -1), rows[:, 3]


class Optimizer:
    """AdamW with PyTorch's defaults, or SGD with the momentum 0.9."""

    def __init__(self, kind: str, model: Array) -> None:
        self._kind, self._n_steps = kind, 0
        self._mean, self._square = np.zeros_like(model), np.zeros_like(model)

    def move(self, model: Array, gradient: Array, rate: float) -> Array:
        self._n_steps += 1
        self._mean *= 0.9
        self._mean += gradient
        if self._kind == "SGD":
            return -rate * self._mean
        self._square *= 0.999
        self._square += gradient * gradient
        size = np.sqrt(self._square * (0.001 / (1 - 0.999 ** self._n_steps)))
        mean = self._mean * (0.1 / (1 - 0.9 ** self._n_steps))
        movement: Array = -rate * (mean / (size + 1e-8) + 0.01 * model)
        return movement


class Program(NamedTuple):
    task: Task
    optimizer: str
    rate: float

    def train(self, seed: int, n: int, policy: str, weight: float) -> float:
        """Returns the fall of the held-out loss."""
        task, model = self.task, self.task.start.copy()
        optimizers = [Optimizer(self.optimizer, model) for _ in range(n)]
        steps = enumerate(task.batches[seed])
        under_way: list[tuple[float, int, Array]] = []
        now, idle = 0.0, list(range(n))
        while True:
            if policy == "asp" or not under_way:
                for worker, (step, batch) in zip(idle, steps):
                    rate = self.rate * (1 - task.decays * step / STEPS)
                    movement = optimizers[worker].move(
                        model, task.gradient(model, batch), rate)
                    end = now + (1 if worker < n / 2 else 2.5)
                    heapq.heappush(under_way, (end, worker, movement))
                idle = []
            if not under_way:
                fall = task.first_loss - task.loss(model)
                return fall if math.isfinite(fall) else -math.inf
            now, worker, movement = heapq.heappop(under_way)
            model += weight * movement
            idle.append(worker)

    def falls(self, n: int = 1, policy: str = "asp",
              weight: float = 1) -> Array:
        return np.array([self.train(seed, n, policy, weight)
                         for seed in SEEDS])


def list_programs(tasks: list[Task]) -> Iterator[tuple[str, Program]]:
    for task, (kind, rates) in itertools.product(tasks, RATES.items()):
        _, best = max((Program(task, kind, x).falls().mean(), x)
                      for x in rates)
        for name, factor in FACTORS.items():
            yield name, Program(task, kind, best * factor)


def print_row(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def print_head(*cells: object) -> None:
    print_row(*cells)
    print("|---" * len(cells) + "|")


def describe(percents: Array) -> str:
    if percents.mean() <= 0:
        return "rises"
    return f"{percents.mean():.0f} ± {np.ptp(percents) / 2:.0f}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path, help="a folder with mnist/ and "
                        "tiny-shakespeare.txt")
    data = parser.parse_args().data
    np.seterr(all="ignore")
    tasks = [Digits(data), Text(data)]
    for task in tasks:
        task.prepare()
    programs = [(name, x, x.falls()) for name, x in list_programs(tasks)]
    print(HEAD, "## Alone", sep="\n")
    print_head("task", "optimizer", "rate", "value", "first loss", "fall")
    for name, x, alone in programs:
        print_row(x.task.name, x.optimizer, name, f"{x.rate:.2g}",
                  f"{x.task.first_loss:.3f}", f"{alone.mean():.3f}")
    for policy, n in SCENES:
        weights = WEIGHTS[n]
        print(f"\n## {n} workers under {policy}")
        print_head("task", "optimizer", "rate",
                   *(f"weight {weight}" for weight in weights))
        for name, x, alone in programs:
            print_row(x.task.name, x.optimizer, name, *(
                describe(100 * x.falls(n, policy, weight) / alone)
                for weight in weights))


if __name__ == "__main__":
    main()
