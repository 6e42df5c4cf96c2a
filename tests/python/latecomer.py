# SPDX-License-Identifier: Apache-2.0
"""latecomer.py stream|MEGABYTES [STEPS]: a loop over an endless stream, or
with a model of that size. It ends when the file `end` exists. With
THEN=trains a second training follows. KEPT has further megabytes for the
state, and EPOCHS=0 hides the length of the run."""
import os
import sys
import time

import numpy as np

import ebsp
from common import count_when_let, passed

BATCH = 8


class Stream:
    def __iter__(self):
        return (np.full(BATCH, i) for i in count_when_let())


has_stream = sys.argv[1] == "stream"
w = np.zeros(1 if has_stream else int(float(sys.argv[1]) * 25e4), np.float32)
steps = int(sys.argv[2]) if sys.argv[2:] else 10_000
kept = np.zeros(int(float(os.getenv("KEPT", 0)) * 1e6), np.uint8)
batches = (ebsp.join({"w": w}, Stream()) if has_stream
           else ebsp.join({"w": w}, BATCH * steps, batch=BATCH, keep=[kept],
                          epochs=int(os.getenv("EPOCHS", 1)) or None))
log = open(f"steps-{os.environ['EBSP_RANK']}", "w")
for x in batches:
    print(ebsp.steps(), file=log)
    assert not has_stream or x[0] == ebsp.steps()
    time.sleep(0.01)
    w += 1
    ebsp.step()
    if ebsp.sum(int(os.path.exists("end"))):
        break
if os.getenv("THEN") == "trains":
    for x in ebsp.join({"w": w}, BATCH, batch=BATCH):
        ebsp.step()
passed()
