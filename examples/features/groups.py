# SPDX-License-Identifier: Apache-2.0
"""unit=K: a loss that compares the samples within groups of K.

    ebsp run -n 2 -p balance -- python3 groups.py

Here a model learns how much better each of 4 candidates is than their mean.
Every share is a multiple of 4 samples, so no group is torn apart.
"""
import torch
import torch.nn.functional as F
from torch import Tensor
from torch.utils.data import DataLoader

import ebsp.torch as ebsp

GROUP = 4


def compute_loss(x: Tensor) -> Tensor:
    rewards = x.sum(1).view(-1, GROUP)
    advantages = rewards - rewards.mean(1, keepdim=True)
    return F.mse_loss(model(x), advantages.view(-1, 1))


torch.manual_seed(0)
candidates = torch.randn(512, 3)
loader = DataLoader(candidates, 8 * GROUP)
model = torch.nn.Linear(3, 1)
opt = torch.optim.SGD(model.parameters(), lr=0.02)

loader = ebsp.join(model, opt, loader, unit=GROUP)
for epoch in range(3):
    for x in loader:
        opt.zero_grad()
        compute_loss(x).backward()
        opt.step()
    print(f"epoch {epoch}: loss {compute_loss(candidates):.3f}")
