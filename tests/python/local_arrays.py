# SPDX-License-Identifier: Apache-2.0
"""When the models of a NumPy script are equal under balance:steps=3.

With the argument "changed" the script changes its model after each step, and
in each worker in another way.
"""
import sys

import numpy as np

import ebsp
from common import passed


def are_equal():
    first, *others = ebsp.sum({str(ebsp.rank()): w}).values()
    return all((first == other).all() for other in others)


is_changed = sys.argv[1:] == ["changed"]
x = np.random.default_rng(0).normal(size=(160, 3))
y, w = x @ [1, 2, 3], np.zeros(3)
idle = np.zeros(32)  # makes the model large enough for two parameter servers
batches = ebsp.join({"idle": idle, "w": w}, len(x), batch=16)
for epoch in range(3):
    for step, i in enumerate(batches, 1):
        gradient = x[i].T @ (x[i] @ w - y[i]) / len(i)
        ebsp.combine({"w": gradient})
        w -= 0.2 * gradient
        ebsp.step()
        if is_changed:
            w -= 0.1 * gradient
        else:
            assert are_equal() == (step % 3 == 0), step
    assert are_equal()
assert np.allclose(w, [1, 2, 3], atol=0.05), w
passed()
