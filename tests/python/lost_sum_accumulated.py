# SPDX-License-Identifier: Apache-2.0
"""A lost worker leaves the accumulated gradients of a sum as they are, also
where the new ones have moved to the push to save memory."""
import os
import signal

import torch
from torch import nn
from torch.utils.data import DataLoader

import ebsp.torch as ebsp
from common import passed
from ebsp._sync.torch import buckets

EPOCHS, SAMPLES = 2, 48

buckets._MOST_FLOATS = SAMPLES
tallies = nn.ParameterList(torch.zeros(SAMPLES) for _ in range(8))
opt = torch.optim.SGD(tallies.parameters(), lr=1)
loader = ebsp.join(tallies, opt, DataLoader(range(SAMPLES), 12),
                   reduction="sum")
for _ in range(EPOCHS):
    for i, rows in enumerate(loader):
        if ebsp.rank() > 0 and i == 1:
            os.kill(os.getpid(), signal.SIGKILL)
        sum(-x[rows].sum() for x in tallies).backward()
    opt.step()
    opt.zero_grad()
for x in tallies:
    assert (x - EPOCHS).abs().max() < 1e-5, x
passed()
