# SPDX-License-Identifier: Apache-2.0
"""reduction="sum": a loss that is a sum over the samples.

    ebsp run -n 2 -p balance -- python3 summed_loss.py

The run then adds up the gradients of the shares, in place of averaging them.
"""
import torch
import torch.nn.functional as F
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp

torch.manual_seed(0)
points = torch.randn(512, 4)
labels = points.argmax(1)
loader = DataLoader(TensorDataset(points, labels), 32, shuffle=True)
model = torch.nn.Linear(4, 4)
opt = torch.optim.SGD(model.parameters(), lr=0.02)

loader = ebsp.join(model, opt, loader, reduction="sum")
for epoch in range(3):
    for x, y in loader:
        opt.zero_grad()
        F.cross_entropy(model(x), y, reduction="sum").backward()
        opt.step()
    print(f"epoch {epoch}: loss {F.cross_entropy(model(points), labels):.3f}")
