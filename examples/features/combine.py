# SPDX-License-Identifier: Apache-2.0
"""ebsp.combine: the gradient of the whole mini-batch, in a loop with NumPy.

    ebsp run -n 2 -p balance -- python3 combine.py

With it the script can use any rule for the update, here that of Adagrad.
"""
import numpy as np

import ebsp

x = np.random.default_rng(0).normal(size=(512, 3))
y = x @ [1, 2, 3]
w, squares = np.zeros(3), np.zeros(3)

batches = ebsp.join({"w": w}, len(x), batch=32, keep=[squares])
for epoch in range(10):
    for rows in batches:
        gradient = x[rows].T @ (x[rows] @ w - y[rows]) / len(rows)
        ebsp.combine({"w": gradient})
        squares += gradient ** 2
        w -= gradient / np.sqrt(squares)
        ebsp.step()
print("weights", w.round(2))
