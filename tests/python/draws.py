# SPDX-License-Identifier: Apache-2.0
"""A NumPy script that shuffles its data in place before each epoch. Its model
is a count for each sample, so it shows which ones were trained, and when."""
import argparse
import itertools
import os
import random
import signal
from pathlib import Path

import numpy as np

import ebsp

RANK = os.environ.get("EBSP_RANK", "alone")  # ebsp.rank() would be noticed
IS_FIRST_LIFE = os.environ.get("EBSP_RESTARTS") == "0"
SAMPLES, BATCH = 48, 12


def read_ahead(batches):
    return (x for x, _ in itertools.pairwise(itertools.chain(batches, [None])))


LOOPS = {"plain": iter, "break": lambda x: itertools.islice(x, 3),
         "ahead": read_ahead}

p = argparse.ArgumentParser()
p.add_argument("--loop", choices=LOOPS, default="plain")
p.add_argument("--epochs", type=int, default=5)
p.add_argument("--odd", choices=["between", "during", "by-rank", "always"],
               help="when the data of worker 1, or of any process, differ")
p.add_argument("--fail", nargs=2, metavar=("RANK", "HOW"), default=[0, 0])
o = p.parse_args()

random.seed(1)
np.random.seed(1 + (ebsp.rank() if o.odd == "by-rank" else 0))
ids, w = np.arange(SAMPLES), np.zeros(SAMPLES)
seen = np.zeros(SAMPLES)  # differs between the workers, but is no data
batches = ebsp.join({"w": w}, SAMPLES, BATCH)
for epoch in range(o.epochs):
    random.shuffle(ids)
    np.random.shuffle(ids)
    if (o.odd, RANK) == ("between", "1") and epoch in (1, 3):
        ids = SAMPLES - 1 - ids  # the second time undoes the first
    if o.odd == "always":
        np.random.default_rng().shuffle(ids)
    for i in LOOPS[o.loop](batches):
        with open(f"noise-{RANK}", "a") as file:
            print(np.random.rand(), file=file)
        if o.fail[0] == RANK and IS_FIRST_LIFE and ebsp.steps() == 9:
            if o.fail[1] == "raise":
                raise OSError("the disk has failed")
            os.kill(os.getpid(), signal.SIGKILL)
        if (o.odd, RANK) == ("during", "1"):
            np.random.shuffle(ids)
        seen[i] += 1
        w *= 0.9
        w[ids[i]] += 1 / len(i)
        ebsp.step()
np.savetxt(f"model-{RANK}", w)
Path(f"end-{RANK}").write_text(f"{ids} {random.random()} {np.random.rand()}")
