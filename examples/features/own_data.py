# SPDX-License-Identifier: Apache-2.0
"""ebsp.rank and ebsp.workers: each worker reads data of its own.

    ebsp run -n 2 -p bsp -- python3 own_data.py

This needs a policy that deals whole mini-batches. Under balance every worker
must read the same data, and ebsp divides them.
"""
import numpy as np

import ebsp

parts = np.random.default_rng(0).normal(size=(16, 32, 3))  # as if in 16 files
own = list(parts[ebsp.rank()::ebsp.workers()])
w = np.zeros(3)

batches = ebsp.join({"w": w}, own)
for epoch in range(10):
    for x in batches:
        w -= 0.2 * x.T @ (x @ w - x @ [1, 2, 3]) / len(x)
        ebsp.step()
print("weights", w.round(2))
