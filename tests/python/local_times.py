# SPDX-License-Identifier: Apache-2.0
"""A NumPy script with two epochs of eight mini-batches, for a slow link.

With the argument "chatty" it calls ebsp.mean after every step.
"""
import sys

import numpy as np

import ebsp
from common import passed

w = np.zeros(3)
batches = ebsp.join({"w": w}, 64, batch=8)
for epoch in range(2):
    for i in batches:
        w += i.mean()
        ebsp.step()
        if sys.argv[1:] == ["chatty"]:
            ebsp.mean(epoch)
passed()
