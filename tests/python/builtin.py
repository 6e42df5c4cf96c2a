# SPDX-License-Identifier: Apache-2.0
"""Trains a dense layer as the built-in network has in the run "network".

Each of three workers has one sample of samples.npz, and starts from the run
"start".  The policy must treat all workers alike.
"""
import sys

import numpy as np

import ebsp
from common import passed

RATE, EPOCHS = 0.05, int(sys.argv[1])


def load(run):
    model = {"fc.weight": np.zeros((1, 2)), "fc.bias": np.zeros(1)}
    ebsp.load(model, run)
    return model


def flatten(model):
    return np.concatenate([array.ravel() for array in model.values()])


data, model = np.load("samples.npz"), load("start")
x, y = data["x_train"][ebsp.rank()], data["y_train"][ebsp.rank()]
batches = ebsp.join(model, [x[None]], epochs=EPOCHS)
for _ in range(EPOCHS):
    for _ in batches:
        slope = 2 * (model["fc.weight"] @ x + model["fc.bias"] - y)
        model["fc.weight"] -= RATE * slope * x
        model["fc.bias"] -= RATE * slope
        ebsp.step()
start, own, built_in = map(flatten, (load("start"), model, load("network")))
share = np.linalg.norm(own - built_in) / np.linalg.norm(start - built_in)
assert share < 1e-5, share
passed()
