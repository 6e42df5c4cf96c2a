# SPDX-License-Identifier: Apache-2.0
"""A loop with variables of its own. It gets its epochs, and perhaps "dies"."""
import os
import sys

import numpy as np

import ebsp

IS_FOUNDER = not os.path.exists("lost")


def has_taken_over() -> bool:
    """Worker 1 is lost, and the lead as soon as its replacement has trained.
    """
    if not IS_FOUNDER:
        open("replaced", "w").close()
        return ebsp.evaluates() or ebsp.rank() == 0
    if ebsp.rank() == 1 or os.path.exists("replaced"):
        open("lost", "w").close()
        os._exit(1)
    return False


def train(epochs: int, habits: list[str]) -> None:
    x, w = np.random.RandomState(0).randn(32, 3), np.arange(3.0)
    batches = ebsp.join({"w": w}, len(x), batch=8)
    for _ in range(epochs):
        total = 0
        for rows in batches:
            w -= 0.1 * x[rows].mean(0)
            ebsp.step()
            total += 1
        if "dies" in habits and total and has_taken_over():
            break


def main(epochs: int) -> None:
    arguments = locals()
    train(epochs, sys.argv[2:])
    assert list(arguments) == ["epochs"]


main(int(sys.argv[1]))
