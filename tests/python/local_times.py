# SPDX-License-Identifier: Apache-2.0
"""A NumPy script with two epochs of eight mini-batches, for a slow link.

With the argument "chatty" it calls ebsp.sum after every step, and finds the
models equal after every fourth. With "early" it leaves each epoch after
seven.
"""
import sys

import numpy as np

import ebsp
from common import passed

w = np.zeros(3)
batches = ebsp.join({"w": w}, 64, batch=8)
for epoch in range(2):
    for step, i in enumerate(batches, 1):
        w += i.mean()
        ebsp.step()
        if sys.argv[1:] == ["chatty"]:
            models = ebsp.sum({str(ebsp.rank()): w[0]}).values()
            assert step % 4 or len(set(models)) == 1, step
        if sys.argv[1:] == ["early"] and step == 7:
            break
passed()
