# SPDX-License-Identifier: Apache-2.0
"""Habits that a run in lockstep has to warn about, one after the other."""
import itertools

import torch
from torch.utils.data import DataLoader

import ebsp.torch as ebsp
from common import passed


def train(batches, *opts):
    for x in batches:
        (scale * model(x)).square().mean().backward()
        for opt in opts:
            opt.step()
            opt.zero_grad()


model, scale = torch.nn.Linear(3, 1), torch.ones(2, requires_grad=True)
joined = torch.optim.SGD(model.parameters(), 0.01)
forgotten = torch.optim.SGD([scale], 0.01)
plateau = torch.optim.lr_scheduler.ReduceLROnPlateau(joined, patience=0)
loader = ebsp.join(model, joined, DataLoader(torch.randn(40, 3), 8))
for epoch in range(3):
    train(loader, joined, forgotten)
    plateau.step(1 if ebsp.rank() else -epoch)
train(loader, torch.optim.SGD(model.parameters(), 0.01))
train(itertools.islice(itertools.cycle(loader), 15), joined)
passed()
