# SPDX-License-Identifier: Apache-2.0
"""Three trainings of NumPy arrays, of which the last is the largest.

    trainings_arrays.py [stops | longer | DEED RANK TRAINING]

Before that training the worker of that rank "dies", or "differs" in its model.
"""
import os
import signal
import sys
from pathlib import Path

import numpy as np

import ebsp

RANK = os.environ["EBSP_RANK"]


def step(w, x):
    w -= 0.1 * (w - x.mean())


for training, size in enumerate([4000, 3, 9000], 1):
    deed = sys.argv[2:] == [RANK, str(training)] and sys.argv[1]
    if deed == "dies":
        os.kill(os.getpid(), signal.SIGKILL)
    batches = list(np.arange(80.0 * training).reshape(-1, 8))
    w, alone = np.zeros((2, size + (deed == "differs")))
    joined = ebsp.join({"w": w}, batches)
    for _ in range(1 + ("longer" in sys.argv)):
        for x in joined:
            step(w, x)
            ebsp.step()
    ebsp.tell(test_loss=10 * training)
    for x in batches:
        step(alone, x)
    if sys.argv[1:] != ["stops"]:
        np.testing.assert_allclose(w, alone, rtol=1e-5)
Path(f"passed-{RANK}").touch()
