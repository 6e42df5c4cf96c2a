# SPDX-License-Identifier: Apache-2.0
"""tried.py BATCHES SIZE WINDOW: an unchanged loop that writes files before,
in and after its steps. It fails in its first step if BATCHES is 1."""
import sys
from pathlib import Path

import torch
from torch.utils.data import DataLoader

n_batches, size, window = map(int, sys.argv[1:])
model = torch.nn.Linear(4, 1)
opt = torch.optim.SGD(model.parameters(), 0.01)
Path("old").write_text("new")
try:
    for i, x in enumerate(DataLoader(torch.randn(n_batches * size, 4), size)):
        model(x).square().mean().backward()
        assert n_batches > 1
        if (i + 1) % window == 0:
            opt.step()
            opt.zero_grad()
        Path("log").write_text(str(i))
        torch.save(model.state_dict(), "saved")
finally:
    print("the last lines")
