# SPDX-License-Identifier: Apache-2.0
"""Logistic regression in which each worker has a rate that suits its data.

    ebsp run -n 2 -p bsp -- python3 own_rates.py
    ebsp run -n 2 -p bsp -- python3 own_rates.py --switch inf

A worker with a flat loss can take longer steps than the whole data would
allow. The mean of such steps misses the optimum, so all workers change to one
rate when their steps have become short (Chen, Wang, Wang, Accelerating
optimization and machine learning through decentralization, arXiv:2604.19518).
"""
import argparse
from typing import Any

import numpy as np
from numpy.typing import NDArray

import ebsp

Array = NDArray[Any]

ROWS, FEATURES = 1000, 20
PENALTY = 0.001  # times |x|^2 / 2
GOAL = 0.001  # the norm of the gradient at which the descent ends
MOST_STEPS = 20000


def make_data(seed: int, rank: int) -> tuple[Array, Array]:
    """Returns a worker's rows and labels.  Odd ranks have larger features."""
    w = np.random.default_rng(seed).normal(size=FEATURES)
    rng = np.random.default_rng([seed, rank + 1])
    a = rng.normal(scale=3 if rank % 2 else 1, size=(ROWS, FEATURES))
    return a, rng.random(ROWS) < sigmoid(a @ w)


def sigmoid(z: Array) -> Array:
    return np.asarray((1 + np.tanh(z / 2)) / 2)


def gradient(a: Array, y: Array, x: Array) -> Array:
    return np.asarray(a.T @ (sigmoid(a @ x) - y) / len(a) + PENALTY * x)


def smoothness(a: Array) -> float:
    """Returns a bound of the loss's curvature; its inverse is a safe rate."""
    return float(np.linalg.eigvalsh(a.T @ a / len(a))[-1] / 4 + PENALTY)


def descend(a: Array, y: Array, switch: float) -> tuple[Array, int]:
    """Returns the solution, and the steps that it has taken."""
    x, g, common = np.zeros(FEATURES), np.zeros(FEATURES), np.zeros(1)
    own = smoothness(a)
    has_switched = switch == np.inf
    shared = {"x": x, "gradient": g, "smoothness": common}
    for step in ebsp.join(shared, range(MOST_STEPS), epochs=1):
        before = x.copy()
        if step == 0:  # this one only finds the mean of the bounds
            common[...] = own
        else:
            g[...] = gradient(a, y, x)
            x -= g / (common if has_switched else own)
        ebsp.step()  # each shared array becomes the mean over the workers
        if step == 0:
            continue
        if np.linalg.norm(g) < GOAL:
            return x, step
        has_switched |= bool(np.linalg.norm(x - before) < switch)
    raise SystemExit(f"the gradient is still {np.linalg.norm(g):.2g} long")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--switch", type=float, default=0.003,
                        help="change to one rate after a step shorter than "
                        "this; inf: from the start")
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()

    _, steps = descend(*make_data(args.seed, ebsp.rank()), args.switch)
    if ebsp.rank() == 0:
        print(f"steps: {steps}")


if __name__ == "__main__":
    main()
