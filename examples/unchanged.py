# SPDX-License-Identifier: Apache-2.0
"""A PyTorch script that knows nothing of ebsp; ebsp-guide(7) runs it.

    python3 unchanged.py
    ebsp run -n 2 -- python3 unchanged.py

It learns to tell points inside a ball from the others. Both commands print
the same losses.
"""
import torch
import torch.nn.functional as F
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

torch.manual_seed(0)
points = torch.randn(2000, 4)
inside = (points.norm(dim=1) < 1.8).long()
loader = DataLoader(TensorDataset(points, inside), 64, shuffle=True)
model = nn.Sequential(nn.Linear(4, 32), nn.Tanh(), nn.Linear(32, 2))
opt = torch.optim.Adam(model.parameters(), lr=0.03)

for epoch in range(3):
    for x, y in loader:
        opt.zero_grad()
        F.cross_entropy(model(x), y).backward()
        opt.step()
    print(f"epoch {epoch}: loss {F.cross_entropy(model(points), inside):.3f}")
torch.save(model.state_dict(), "model.pt")
