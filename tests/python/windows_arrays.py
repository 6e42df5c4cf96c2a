# SPDX-License-Identifier: Apache-2.0
"""A loop over ebsp.windows in NumPy, alone and then in lockstep.

Its loss couples the samples of a mini-batch. The file "die" makes worker 1 end
in its third window.
"""
import os
import signal
import sys
from pathlib import Path
from unittest import mock

import numpy as np

import ebsp
from common import passed, record, refused

X = np.random.RandomState(1).randn(50, 3)
Y = X @ [1, 2, 3]


def train(is_alone):
    w = np.zeros(3)
    batches = ebsp.join({"w": w}, len(X), batch=3)
    if not is_alone and os.getenv("EBSP_LOCKSTEP"):
        with refused("needs the loader that ebsp.join has returned"):
            ebsp.windows([], 5)
    for _ in range(4):
        for window in ebsp.windows(batches, int(sys.argv[1])):
            gradient, numbers = np.zeros(3), []
            for i in window:
                x, y = X[i] - X[i].mean(0), Y[i] - Y[i].mean()
                gradient += x.T @ (x @ w - y) / len(i) / len(window)
                numbers += i.tolist()
                if "inside" in sys.argv:
                    ebsp.combine({"w": gradient})
            if not is_alone and ebsp.rank() == 1 and ebsp.steps() == 2 and (
                    Path("die").exists()):
                os.kill(os.getpid(), signal.SIGKILL)
            if "dealt" not in sys.argv:
                ebsp.combine({"w": gradient})
            w -= 0.1 * (gradient + 0.1 * w)
            ebsp.step()
            record([] if is_alone else numbers)
    return w


with mock.patch.dict(os.environ, EBSP_WORKER=""):
    alone = train(True)
shared = train(False)
Path(f"model-{ebsp.rank()}").write_text(str(shared))
assert np.abs(alone - shared).max() < (1 if "roughly" in sys.argv else 1e-6)
passed()
