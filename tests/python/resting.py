# SPDX-License-Identifier: Apache-2.0
"""A NumPy script whose workers may be of no use, and which draws its
mini-batches at random. Each worker saves its model as model-RANK."""
import argparse
import os
import signal
from pathlib import Path

import numpy as np

import ebsp
from common import passed

RANK = int(os.environ.get("EBSP_RANK", 0))

p = argparse.ArgumentParser()
p.add_argument("--batch", type=int, default=8)
p.add_argument("--steps", type=int, default=20)
p.add_argument("--lead", choices=["sets-up", "saves", "prints", "is-rank-0",
                                  "counts-on"],
               help="what ties the script to its lead, or what that does")
p.add_argument("--die", type=int, help="the step at which rank 0 is killed")
o = p.parse_args()

np.random.seed(3)
x, w = np.random.randn(64, 6), np.zeros(6)
ebsp.join({"w": w})
if o.lead == "sets-up":
    assert ebsp.evaluates() == (RANK == 0)
if o.lead == "is-rank-0":
    assert ebsp.rank() == RANK
for step in range(1, o.steps + 1):
    i = ebsp.share(np.random.randint(len(x), size=o.batch))
    if o.lead != "counts-on" and ebsp.over():
        break
    if (RANK, step) == (0, o.die):
        os.kill(os.getpid(), signal.SIGKILL)
    w -= 0.1 * x[i].T @ (x[i] @ w - np.sin(x[i, 0])) / len(i)
    ebsp.step()
    if o.lead == "saves" and ebsp.evaluates():
        Path("best").write_text(str(w))
    if o.lead == "prints" and ebsp.evaluates():
        print("step", step)
print("the end of worker", RANK)
np.savetxt(f"model-{RANK}", w)
passed()
