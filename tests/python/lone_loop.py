# SPDX-License-Identifier: Apache-2.0
"""A loop that says when its modules are wrapped. It is called as own_loops.py
is."""
import torch
from torch import nn
from torch.nn import functional as F
from torch.utils.data import ConcatDataset, DataLoader

from own_loops import Samples, X, make, run


def read(x):
    return x.item()


class Reading(nn.Module):
    """A replay skips this read, and makes those of the loop by the same line.
    """

    def __init__(self, _):
        super().__init__()

    def forward(self, x):
        return x * read(torch.ones(()))


def lone():
    (model, opt), plain, seen = make(Reading), nn.Module.__call__, []
    loader = DataLoader(ConcatDataset([Samples()] * 6), 4, shuffle=True)
    for epoch in range(2):
        for i, (x, y) in enumerate(loader):
            opt.zero_grad()
            loss = F.cross_entropy(model(x), y)
            loss.backward()
            opt.step()
            seen.append(read(loss))
            if i == 50:
                with torch.no_grad():
                    seen.append(read(model.eval()(X).mean()))
                model.train()
            if i in (1, 49, 50, 80):
                print(f"step {epoch}.{i} wrapped:",
                      nn.Module.__call__ is not plain, flush=True)
    return [*model.parameters(), torch.tensor(seen)]


run(globals())
