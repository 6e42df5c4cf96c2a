# SPDX-License-Identifier: Apache-2.0
"""usage: reading_ahead.py FOLDER

A loop accumulates, and takes its next mini-batch right after each pass. That
is a view of a buffer which its generator fills again.
"""
import sys
from pathlib import Path

import torch


def read(data):
    buffer = torch.empty(4, 9)
    views = buffer[:, :8], buffer[:, 8:]
    for rows in data:
        buffer.copy_(rows)
        yield views


torch.manual_seed(0)
model = torch.nn.Linear(8, 1)
opt = torch.optim.SGD(model.parameters(), 0.05)
batches = read(torch.randn(65, 4, 9))
x, y = next(batches)
for _ in range(16):
    for _ in range(4):
        (model(x) - y).square().mean().backward()
        x, y = next(batches)
    opt.step()
    opt.zero_grad()
Path(sys.argv[1]).mkdir(exist_ok=True)
Path(sys.argv[1], "weights").write_text(f"{model.weight.sum().item()}\n")
