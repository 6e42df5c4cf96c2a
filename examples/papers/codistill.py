# SPDX-License-Identifier: Apache-2.0
"""Workers keep networks of their own, and learn from each other's outputs.

    ebsp run -n 4 -p bsp -- python3 codistill.py
    ebsp run -n 4 -p bsp -- python3 codistill.py --weight 0

Each worker has 50 labelled samples.  No parameters travel, only a table of
probabilities for unlabelled samples that all workers have (Lacaille, Analyzing
the benefits of communication channels between deep learning models,
arXiv:1904.09211).  A worker that is lost takes its network along.
"""
import argparse
from typing import Any

import numpy as np
from numpy.typing import NDArray

import ebsp

Array = NDArray[Any]

FEATURES, HIDDEN, CLASSES = 32, 64, 10
LABELLED, UNLABELLED, TESTS = 50, 20000, 2000
BATCH, TABLE = 25, 32  # labelled and unlabelled samples of a step
RATE = 0.1


class Network:
    """A perceptron with one hidden layer."""

    def __init__(self, rng: np.random.Generator) -> None:
        self.parameters = [
            rng.normal(scale=(2 / FEATURES) ** 0.5, size=(FEATURES, HIDDEN)),
            np.zeros(HIDDEN),
            rng.normal(scale=(1 / HIDDEN) ** 0.5, size=(HIDDEN, CLASSES)),
            np.zeros(CLASSES)]

    def forward(self, x: Array) -> tuple[Array, Array]:
        """Returns the hidden units and the probabilities of the classes."""
        w1, b1, w2, b2 = self.parameters
        hidden = np.maximum(x @ w1 + b1, 0)
        z = hidden @ w2 + b2
        p = np.exp(z - z.max(1, keepdims=True))
        return hidden, p / p.sum(1, keepdims=True)

    def gradient(self, x: Array, target: Array) -> list[Array]:
        """Returns that of the mean cross-entropy against the probabilities."""
        hidden, p = self.forward(x)
        error = (p - target) / len(x)
        inner = error @ self.parameters[2].T * (hidden > 0)
        return [x.T @ inner, inner.sum(0), hidden.T @ error, error.sum(0)]


def draw(rng: np.random.Generator, centres: Array,
         n: int) -> tuple[Array, Array]:
    y = rng.integers(CLASSES, size=n)
    return rng.normal(centres[y], 2), y


def train(seed: int, steps: int, weight: float) -> tuple[Network, float]:
    """Returns this worker's network, and its accuracy."""
    common = np.random.default_rng(seed)
    centres = common.normal(size=(CLASSES, FEATURES))
    unlabelled, _ = draw(common, centres, UNLABELLED)
    test_x, test_y = draw(common, centres, TESTS)
    rng = np.random.default_rng([seed, ebsp.rank() + 1])
    x, y = draw(rng, centres, LABELLED)
    net = Network(rng)

    table = np.zeros((TABLE, CLASSES))
    for step in ebsp.join({"table": table}, range(steps), epochs=1):
        asked = unlabelled[(step * TABLE + np.arange(TABLE)) % UNLABELLED]
        table[...] = net.forward(asked)[1]
        ebsp.step()  # the table becomes the mean of the workers' answers
        i = rng.choice(LABELLED, BATCH, replace=False)
        for p, own, taught in zip(net.parameters,
                                  net.gradient(x[i], np.eye(CLASSES)[y[i]]),
                                  net.gradient(asked, table)):
            p -= RATE * (own + weight * taught)
    return net, float(np.mean(net.forward(test_x)[1].argmax(1) == test_y))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--weight", type=float, default=1,
                        help="of the table's loss; 0: workers learn alone")
    parser.add_argument("--steps", type=int, default=1000)
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()

    _, accuracy = train(args.seed, args.steps, args.weight)
    mean = ebsp.mean(accuracy)
    if ebsp.rank() == 0:
        print(f"mean accuracy: {mean:.4f}")


if __name__ == "__main__":
    main()
