# SPDX-License-Identifier: Apache-2.0
"""Runs a program of examples/ that leaves `before`, `after` and `losses`."""
import runpy
import sys
from pathlib import Path

import numpy as np

import tiny

left = runpy.run_path(str(Path(__file__).parents[3] / "examples"
                          / sys.argv[1]))
tiny.result("movement", np.concatenate(
    [(new - old).ravel() for old, new in zip(left["before"], left["after"])]))
tiny.result("loss", left["losses"])
