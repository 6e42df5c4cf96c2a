# SPDX-License-Identifier: Apache-2.0
"""ebsp.windows: accumulate gradients, with whole mini-batches for the workers.

    ebsp run -n 2 -p balance -- python3 windows.py

A faster worker gets more of the 8 mini-batches of a step. None is cut, so any
loss is right, and the gradients are exchanged once for each step.
"""
import torch
import torch.nn.functional as F
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp

torch.manual_seed(0)
points = torch.randn(512, 4)
labels = points.argmax(1)
loader = DataLoader(TensorDataset(points, labels), 4, shuffle=True)
model = torch.nn.Linear(4, 4)
opt = torch.optim.SGD(model.parameters(), lr=0.5)

loader = ebsp.join(model, opt, loader)
for epoch in range(3):
    for window in ebsp.windows(loader, 8):
        opt.zero_grad()
        for x, y in window:
            loss = F.cross_entropy(model(x), y) / len(window)
            loss.backward()
        opt.step()
    print(f"epoch {epoch}: loss {F.cross_entropy(model(points), labels):.3f}")
