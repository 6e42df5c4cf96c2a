# SPDX-License-Identifier: Apache-2.0
"""A loss that is a sum counts each sample once, although workers are lost."""
import os
import signal

import numpy as np

import ebsp
from common import passed

EPOCHS, SAMPLES = 4, 60

tally = np.zeros(SAMPLES, "f")
batches = ebsp.join({"tally": tally}, SAMPLES, batch=12, reduction="sum")
for _ in range(EPOCHS):
    for rows in batches:
        if ebsp.rank() > 0 and ebsp.steps() == 4 * ebsp.rank():
            os.kill(os.getpid(), signal.SIGKILL)
        gradient = {"tally": np.bincount(rows, minlength=SAMPLES).astype("f")}
        ebsp.combine(gradient)
        tally += gradient["tally"]
        ebsp.step()
assert np.allclose(tally, EPOCHS), tally
passed()
