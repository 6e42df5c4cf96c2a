# SPDX-License-Identifier: Apache-2.0
"""A plain PyTorch loop learns to tell points inside a ball from the others.

    python3 plain.py
    ebsp run -n 2 -p balance -- python3 plain.py

The two lines with "ebsp" are all that is new. Both commands print the same
losses, because the workers divide each mini-batch among themselves.
"""
import torch
import torch.nn.functional as F
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp

torch.manual_seed(0)  # all workers make the same data
points = torch.randn(2000, 4)
inside = (points.norm(dim=1) < 1.8).long()
loader = DataLoader(TensorDataset(points, inside), 64, shuffle=True)
model = nn.Sequential(nn.Linear(4, 32), nn.Tanh(), nn.Linear(32, 2))
opt = torch.optim.Adam(model.parameters(), lr=0.03)

loader = ebsp.join(model, opt, loader)
for epoch in range(3):
    for x, y in loader:
        opt.zero_grad()
        F.cross_entropy(model(x), y).backward()
        opt.step()
    print(f"epoch {epoch}: loss {F.cross_entropy(model(points), inside):.3f}")
torch.save(model.state_dict(), "model.pt")
