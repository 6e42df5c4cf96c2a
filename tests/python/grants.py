# SPDX-License-Identifier: Apache-2.0
"""A loop over planned windows in NumPy, in which worker 1 has this trouble:

stalls  it makes the file "stalled" in a pass, and waits there for "go"
small   it has no memory for three samples
"""
import sys
from pathlib import Path

import numpy as np

import ebsp
from common import passed, record, wait_for


def has_trouble(name):
    return name in sys.argv and ebsp.rank() == 1 and ebsp.steps() >= 2


X = np.random.RandomState(1).randn(50, 3)
w = np.zeros(3)
batches = ebsp.join({"w": w}, len(X), batch=3)
for _ in range(6):
    for window in ebsp.windows(batches, 17):
        gradient, numbers = np.zeros(3), []
        for i in window:
            if has_trouble("stalls"):
                Path("stalled").touch()
                wait_for("go")
            if has_trouble("small") and len(i) == 3:
                raise MemoryError
            gradient += X[i].T @ X[i] @ (w - 1) / len(i) / len(window)
            numbers += i.tolist()
        ebsp.combine({"w": gradient})
        w -= 0.1 * gradient
        ebsp.step()
        record(numbers)
passed()
