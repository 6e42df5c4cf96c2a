# SPDX-License-Identifier: Apache-2.0
"""unit=K: a loss that compares the samples within groups of K.

    ebsp run -n 3 -p balance -- python3 groups.py

Here a model learns to choose the best of 4 candidates that follow each other.
Every share is a multiple of 4 samples, so no group is torn apart.
"""
import torch
import torch.nn.functional as F
from torch import Tensor
from torch.utils.data import DataLoader

import ebsp.torch as ebsp

GROUP = 4


def compute_loss(x: Tensor) -> Tensor:
    best = x.sum(1).view(-1, GROUP).argmax(1)
    return F.cross_entropy(model(x).view(-1, GROUP), best)


torch.manual_seed(0)
candidates = torch.randn(512, 3)
loader = DataLoader(candidates, 8 * GROUP)
model = torch.nn.Linear(3, 1)
opt = torch.optim.SGD(model.parameters(), lr=0.1)

loader = ebsp.join(model, opt, loader, unit=GROUP)
for epoch in range(3):
    for x in loader:
        opt.zero_grad()
        compute_loss(x).backward()
        opt.step()
    print(f"epoch {epoch}: loss {compute_loss(candidates):.3f}")
