# SPDX-License-Identifier: Apache-2.0
"""Two rules of gossip in NumPy, for the network of mnist.py, without ebsp."""
import gzip
import math
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

Floats = NDArray[np.float32]
Indices = NDArray[np.int64]

WORKERS, BATCH = 16, 32
STEPS_PER_EPOCH = 118
SHAPES = [(128, 784), (128,), (10, 128), (10,)]
ENDS = np.cumsum([math.prod(shape) for shape in SHAPES])


def read_bytes(path: Path) -> NDArray[np.uint8]:
    """Reads a file, or else the packed one of the same name."""
    if path.exists():
        return np.fromfile(path, np.uint8)
    with gzip.open(f"{path}.gz") as packed:
        return np.frombuffer(packed.read(), np.uint8)


class Samples:
    def __init__(self, folder: Path, part: str) -> None:
        pixels = read_bytes(folder / f"{part}-images-idx3-ubyte")
        labels = read_bytes(folder / f"{part}-labels-idx1-ubyte")
        self.x = pixels[16:].reshape(-1, 784).astype(np.float32)
        self.x /= 255
        self.y = labels[8:]


def split(model: Floats) -> list[Floats]:
    """Views of the weights and biases of both layers."""
    return [v.reshape(s) for v, s in zip(np.split(model, ENDS[:-1]), SHAPES)]


def forward(model: Floats, x: Floats) -> tuple[Floats, Floats]:
    w1, b1, w2, b2 = split(model)
    hidden = np.maximum(x @ w1.T + b1, 0)
    return hidden, hidden @ w2.T + b2


class Workers:
    """Equal models, [workers, parameters], and a shard for each."""

    def __init__(self, data: Samples, alpha: float, seed: int) -> None:
        self.data, self.rng = data, np.random.default_rng(seed)
        owner = self.rng.integers(WORKERS, size=len(data.y))
        for label in range(10 if alpha else 0):
            rows = np.flatnonzero(data.y == label)
            owner[rows] = self.rng.choice(
                WORKERS, len(rows), p=self.rng.dirichlet([alpha] * WORKERS))
        self.shards = [np.flatnonzero(owner == i) for i in range(WORKERS)]
        model = np.zeros(ENDS[-1], np.float32)
        for w in split(model)[::2]:
            w[:] = self.rng.normal(0, math.sqrt(2 / w.shape[1]), w.shape)
        self.models = np.tile(model, (WORKERS, 1))

    def gradient(self, model: Floats, shard: Indices) -> Floats:
        rows = self.rng.choice(shard, BATCH)
        x = self.data.x[rows]
        hidden, logits = forward(model, x)
        d2 = np.exp(logits - logits.max(1, keepdims=True))
        d2 /= d2.sum(1, keepdims=True)
        d2[np.arange(BATCH), self.data.y[rows]] -= 1
        d2 /= BATCH
        d1 = (d2 @ split(model)[2]) * (hidden > 0)
        return np.concatenate([(d1.T @ x).ravel(), d1.sum(0),
                               (d2.T @ hidden).ravel(), d2.sum(0)])

    def gradients(self) -> Floats:
        return np.stack(list(map(self.gradient, self.models, self.shards)))


def keep_apart(w: Workers, epochs: int, lr: float) -> float:
    """The last distance under alternating,overlap=1,consensus=3."""
    m, i, steps = w.models, np.arange(WORKERS), epochs * STEPS_PER_EPOCH
    for t in range(steps):
        cosine = (1 + math.cos(math.pi * t / steps)) / 2
        partner = np.where((i + t) % 2, i - 1, i + 1) % WORKERS
        m += cosine ** 3 / 2 * (m[partner] - m) - lr * cosine * w.gradients()
    return math.sqrt(m.var(0).sum())


def mix_late(w: Workers, epochs: int, late: float, test: Samples) -> float:
    """The last accuracy in % under complete,late=L."""
    m, k = w.models, round((1 - late) * ENDS[-1])
    for _ in range(epochs * STEPS_PER_EPOCH):
        m[:, :k] = m[:, :k].mean(0)
        step = 0.3 * w.gradients()
        m[:, k:] = m[:, k:].mean(0)
        m -= step
    _, logits = forward(m.mean(0), test.x)
    return 100 * float(np.mean(logits.argmax(1) == test.y))
