# SPDX-License-Identifier: Apache-2.0
"""Like race_sleeper.py under ebsp, but light enough for dozens of workers."""
from __future__ import annotations

import sys
import time

import numpy as np

import ebsp
from race_cables import BATCH, STEPS, Log


def main() -> None:
    parameters, dtype, seconds = sys.argv[1:]
    weight = np.random.default_rng(0).random(int(parameters)).astype(dtype)
    log = Log("ebsp")
    for samples in ebsp.join({"weight": weight}, BATCH * STEPS, batch=BATCH):
        time.sleep(float(seconds) * len(samples) / BATCH)
        gradient = weight / 1000
        ebsp.combine({"weight": gradient})
        weight -= gradient
        ebsp.step()
        log.note_step()


if __name__ == "__main__":
    main()
