# SPDX-License-Identifier: Apache-2.0
"""sleeping.py STEPS: a loop with a gradient of 200 kB, whose step takes one
worker 0.4 s."""
import sys
import time

import numpy as np

import ebsp
from common import passed

BATCH = 48

w = np.zeros(50000, np.float32)
for i in ebsp.join({"w": w}, BATCH * int(sys.argv[1]), batch=BATCH):
    time.sleep(0.4 * len(i) / BATCH)
    gradients = {"w": np.ones_like(w)}
    ebsp.combine(gradients)
    w -= gradients["w"]
    ebsp.step()
passed()
