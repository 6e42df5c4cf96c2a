# SPDX-License-Identifier: Apache-2.0
"""Trains NumPy arrays alone and then in lockstep, and compares the models."""
import os
import sys
from unittest import mock

import numpy as np

import ebsp
from common import passed


def momentum(x, y, w):
    """The last mini-batch has one sample."""
    velocity, losses = np.zeros_like(w), []
    batches = ebsp.join({"w": w}, len(x), batch=16, keep=[velocity])
    for epoch in range(3):
        for i in batches:
            error = x[i] @ w - y[i]
            gradient = x[i].T @ error / len(i)
            ebsp.combine({"w": gradient})
            velocity[...] = 0.9 * velocity + gradient.clip(-0.5, 0.5)
            w -= 0.05 * velocity
            ebsp.step()
            losses.append(ebsp.mean(np.mean(error ** 2)))
    return np.append(w, losses)


def peeked(x, y, w):
    """Like Keras, it looks at a mini-batch first, and logs an epoch's mean."""
    batches, seen = ebsp.join({"w": w}, 64, batch=16), []
    next(iter(batches))
    for i in batches:
        seen += list(y[i])
        ebsp.step()
    return np.array(ebsp.mean(np.mean(seen)))


def moved(x, y, w):
    """No loader, and the movements of plain SGD in place of gradients."""
    ebsp.join({"w": w})
    for step in range(15):
        i = ebsp.share(np.random.randint(len(x), size=16))
        w -= 0.1 * x[i].T @ (x[i] @ w - y[i]) / len(i)
        ebsp.step()
        assert ebsp.sum(len(i)) == 16
    return w


def mixed(x, y, w, reduction="mean"):
    """One step of each epoch lacks ebsp.combine."""
    batches = ebsp.join({"w": w}, 64, batch=16, reduction=reduction)
    for epoch in range(5):
        for n, i in enumerate(batches, ebsp.position()):
            gradient = x[i].T @ (x[i] @ w - y[i])
            gradient /= len(i) if reduction == "mean" else 16
            if n != 1:
                ebsp.combine({"w": gradient})
            elif reduction == "sum":
                gradient[...] = 0
            w -= 0.01 * gradient
            ebsp.step()
    return w


def skipped(x, y, w):
    """The moves are added up, and a step without ebsp.combine makes none."""
    return mixed(x, y, w, "sum")


def unshared(x, y, w):
    """Each worker picks its own samples, so their movements differ."""
    ebsp.join({"w": w})
    for step in range(15):
        i = np.arange(step, step + 48)[ebsp.rank()::ebsp.workers()]
        w -= 0.1 * x[i].T @ (x[i] @ w - y[i]) / len(i)
        ebsp.step()
    return w


def train(case):
    np.random.seed(3)
    x = np.random.randn(65, 6)
    return globals()[case](x, np.sin(x[:, 0]), np.zeros(6))


with mock.patch.dict(os.environ, EBSP_WORKER=""):
    alone = train(sys.argv[1])
worst = abs(train(sys.argv[1]) - alone).max()
print(f"largest difference {worst:.2g}")
assert worst < 1e-5, worst
passed()
