# SPDX-License-Identifier: Apache-2.0
"""Gives PyTorch the same seed in all workers where the start-up hook has not
run, as under `python -I`. They then still build the same model."""
from __future__ import annotations

import os

import torch

from ... import _process

# PyTorch begins with 64 random bits. A smaller seed has been chosen.
_LEAST_RANDOM = 2**48


def share() -> None:
    """The variable goes, so that child processes draw numbers of their own."""
    seed = os.environ.pop("EBSP_SCRIPT_SEED", None)
    if (seed and _process.is_lockstep()
            and torch.initial_seed() >= _LEAST_RANDOM):
        torch.manual_seed(int(seed))
