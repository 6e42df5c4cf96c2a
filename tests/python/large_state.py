# SPDX-License-Identifier: Apache-2.0
"""A loop with MB megabytes of state beside a model of two types.

    large_state.py MB [MILLIONS]

MILLIONS adds two tensors of that size, which at first differ by worker.
The loop ends when the file "end" exists, and fails when "fail" does. Each step
checks that the state is that of its number. While "full" exists, the process
has no address space for a copy of its state.
"""
import os
import resource
import sys
import time

import numpy as np

import ebsp

megabytes, millions = map(float, [*sys.argv[1:], 0][:2])
model = {"half": np.zeros(3, np.float16), "full": np.zeros(2, np.float32)}
for name in "ab":
    model[name] = np.full(int(millions * 1e6), os.getpid(), np.float32)
marks = np.zeros((int(megabytes * 1000), 250), np.int32)
usual, most = resource.getrlimit(resource.RLIMIT_AS)


def limit_memory():
    with open("/proc/self/statm") as file:
        used = int(file.read().split()[0]) * resource.getpagesize()
    limit = used + marks.nbytes // 2 if os.path.exists("full") else usual
    resource.setrlimit(resource.RLIMIT_AS, (limit, most))


for _ in ebsp.join(model, 400000, batch=4, epochs=1, keep=[marks]):
    steps = ebsp.steps()
    assert (marks[:, 0] == steps).all() and (model["full"] == steps).all()
    assert (model["half"] == steps % 1000).all()
    assert not os.path.exists("fail")
    limit_memory()
    time.sleep(0.02)
    ends = np.full(2, os.path.exists("end"), np.float32)
    ebsp.combine({"full": ends})
    marks[:, 0] += 1
    model["full"] += 1
    model["half"][:] = (steps + 1) % 1000
    ebsp.step()
    if ends.any():
        break
if millions:
    assert np.ptp(ebsp.gather([float(model[x][-1]) for x in "ab"])) == 0
