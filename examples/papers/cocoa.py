# SPDX-License-Identifier: Apache-2.0
"""CoCoA solves y = A w with workers that own columns of A instead of rows.

    ebsp run -n 2 -p bsp -- python3 cocoa.py --first 25
    ebsp run -n 2 -p bsp -- python3 cocoa.py --first 50

Every division fits the training data.  But the error on new data explodes when
a worker has about as many columns as A has rows (Hellkvist, Özçelikkale,
Ahlén, Linear regression with distributed learning, arXiv:2101.09001).
"""
import argparse
from typing import Any

import numpy as np
from numpy.typing import NDArray

import ebsp

Array = NDArray[Any]

ROWS, COLUMNS = 50, 150
PROBLEMS = 21  # are solved side by side, because their errors vary widely


def make_problems(seed: int) -> tuple[Array, Array]:
    """Returns A and w of each problem; all workers make the same."""
    rng = np.random.default_rng(seed)
    a = rng.normal(size=(PROBLEMS, ROWS, COLUMNS))
    w = rng.normal(size=(PROBLEMS, COLUMNS, 1))
    return a, w / np.linalg.norm(w, axis=1, keepdims=True)


def own_columns(first: int | None) -> Array:
    """Worker 0 has `first` columns, and the others share the rest evenly."""
    columns, workers = np.arange(COLUMNS), ebsp.workers()
    parts: list[Array] = np.array_split(columns, workers)
    if first is not None and workers > 1:
        parts = np.array_split(columns[first:], workers - 1)
        parts.insert(0, columns[:first])
    return parts[ebsp.rank()]


def solve(a: Array, y: Array, own: Array, steps: int) -> tuple[Array, Array]:
    """Returns the solution x, and the prediction v that goes with it."""
    x, v = np.zeros((PROBLEMS, COLUMNS, 1)), np.zeros_like(y)
    part = a[:, :, own]
    inverse = np.linalg.pinv(part)
    for _ in ebsp.join({"x": x, "v": v}, range(steps), epochs=1):
        change = inverse @ (y - v)
        x[:, own] += change
        v += part @ change
        ebsp.step()  # x and v become the means of the workers' values
    return x, v


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--first", type=int, choices=range(1, COLUMNS),
                        metavar="COLUMNS", help="the columns of worker 0")
    parser.add_argument("--steps", type=int, default=200)
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()

    a, w = make_problems(args.seed)
    x, _ = solve(a, a @ w, own_columns(args.first), args.steps)
    if ebsp.rank() == 0:
        training = np.mean((a @ (x - w)) ** 2, axis=1)
        print(f"training error: {np.median(training):.2g}")
        print(f"error on new data: {np.median(np.sum((x - w) ** 2, 1)):.4f}")


if __name__ == "__main__":
    main()
