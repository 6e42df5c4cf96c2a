# SPDX-License-Identifier: Apache-2.0
"""ebsp.main_process_first: one worker of each machine prepares the data.

    ebsp run -n 2 -p balance -- python3 cache.py

The others enter the block after it, and find the file.
"""
import os

import numpy as np

import ebsp

with ebsp.main_process_first():
    if not os.path.exists("cache.npy"):
        print("preparing the data")
        np.save("part.npy", np.random.default_rng(0).normal(size=(512, 3)))
        os.rename("part.npy", "cache.npy")  # a crash leaves no half cache
x = np.load("cache.npy")
w = np.zeros(3)

batches = ebsp.join({"w": w}, len(x), batch=32, epochs=5)
for epoch in range(5):
    for i in batches:
        w -= 0.2 * x[i].T @ (x[i] @ w - x[i] @ [1, 2, 3]) / len(i)
        ebsp.step()
print("weights", w.round(2))
