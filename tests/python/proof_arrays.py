# SPDX-License-Identifier: Apache-2.0
"""Like proof.py, but with NumPy, which starts faster."""
import sys

import numpy as np

import ebsp

habit, reduction = sys.argv[1], sys.argv[-1] if sys.argv[2:] else "mean"
random = np.random.RandomState(1)
inputs, targets = random.randn(64, 4), random.randn(64)
w, hidden = np.ones(4), 0
if habit == "trims":  # only one mini-batch ends with padded rows
    inputs[46:48, 2:] = 0
    batches = ebsp.join({"w": w}, list(inputs.reshape(4, 16, 4)))
    for x in batches:
        w -= x.mean(0) / (x != 0).sum(1).max()
        ebsp.step()
elif habit == "own":
    ebsp.join({"w": w})
    batches = [random.randint(64, size=16) for _ in range(20)]
else:
    batches = ebsp.join({"w": w}, 64, batch=16, reduction=reduction)
for rows in batches:
    x = inputs[rows]
    if habit == "coupled":
        x = x - x.mean(0)
    if habit == "state":
        x = hidden = x + hidden / 2
    if habit == "fixed":
        x = x.reshape(16, 4)
    gradient = x.T @ (x @ w - targets[rows])
    w -= 0.01 * (gradient if habit == "sum" else gradient / len(x))
    ebsp.step()
open("saved", "w").close()
