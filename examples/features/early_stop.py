# SPDX-License-Identifier: Apache-2.0
"""keep= and ebsp.epoch: early stopping that survives a failure and --resume.

    ebsp run -n 2 -p balance -- python3 early_stop.py

A worker that is replaced or resumed runs the script from its beginning. It
gets the objects of keep= with the model, and begins at the run's epoch.
"""
import torch
import torch.nn.functional as F
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp

PATIENCE = 2  # epochs without a better loss

torch.manual_seed(0)
points = torch.randn(400, 16)
labels = (points[:, 0] + torch.randn(400) > 0).long()
loader = DataLoader(TensorDataset(points[:64], labels[:64]), 16, shuffle=True)
model = torch.nn.Linear(16, 2)
opt = torch.optim.SGD(model.parameters(), lr=0.1)
best = {"loss": float("inf"), "epoch": 0.0}

loader = ebsp.join(model, opt, loader, keep=[best])
for epoch in range(ebsp.epoch(), 100):
    for x, y in loader:
        opt.zero_grad()
        F.cross_entropy(model(x), y).backward()
        opt.step()
    # Unlike machines round differently, but the mean lets all decide alike.
    loss = ebsp.mean(F.cross_entropy(model(points[64:]), labels[64:]).item())
    if loss < best["loss"]:
        best.update(loss=loss, epoch=epoch)
        torch.save(model.state_dict(), "best.pt")
    elif epoch - best["epoch"] >= PATIENCE:
        break
print(f"best loss {best['loss']:.3f}, in epoch {best['epoch']}")
