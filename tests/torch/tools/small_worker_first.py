# SPDX-License-Identifier: Apache-2.0
"""Both workers fail once. The one that cannot hold a mini-batch comes back
first, and the other only when the run has said that it waits."""
import os
import time
from pathlib import Path

import torch

import ebsp.torch as ebsp
import tiny

RESTARTS = os.getenv("EBSP_RESTARTS")


def compute_loss(x):
    if RESTARTS == "0" and ebsp.steps() == 3:
        raise RuntimeError("a passing fault")
    return model(x).square().mean()


if RESTARTS == "1" and ebsp.rank() == 0:
    while "waits for another" not in Path("run", "log").read_text():
        time.sleep(0.05)
torch.manual_seed(0)
model = torch.nn.Linear(4, 1)
loader = torch.utils.data.DataLoader(torch.randn(64, 4), 8)
tiny.fit(ebsp.join, model, loader, compute_loss)
