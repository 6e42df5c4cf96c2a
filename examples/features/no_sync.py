# SPDX-License-Identifier: Apache-2.0
"""ebsp.no_sync and ebsp.position: a loop that counts its own mini-batches.

    ebsp run -n 2 -p balance -- python3 no_sync.py

Each mini-batch is cut, but only the last pass before a step exchanges the
gradients. ebsp.position keeps the count right in a worker that enters an epoch
in its middle. For small mini-batches windows.py is faster.
"""
from contextlib import nullcontext

import torch
import torch.nn.functional as F
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp

PASSES = 2  # for each step

torch.manual_seed(0)
points = torch.randn(512, 4)
labels = points.argmax(1)
loader = DataLoader(TensorDataset(points, labels), 32, shuffle=True)
model = torch.nn.Linear(4, 4)
opt = torch.optim.SGD(model.parameters(), lr=0.5)

loader = ebsp.join(model, opt, loader)
for epoch in range(ebsp.epoch(), 3):
    for i, (x, y) in enumerate(loader, ebsp.position()):
        is_last = (i + 1) % PASSES == 0
        with nullcontext() if is_last else ebsp.no_sync():
            loss = F.cross_entropy(model(x), y) / PASSES
            loss.backward()
        if is_last:
            opt.step()
            opt.zero_grad()
    print(f"epoch {epoch}: loss {F.cross_entropy(model(points), labels):.3f}")
