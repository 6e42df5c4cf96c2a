# SPDX-License-Identifier: Apache-2.0
"""A usual loop: BatchNorm, accumulation, clipping, a schedule, the loss of
each epoch, and a file with the best model so far.

    ebsp run -n 2 -p balance -- python3 best_model.py

ebsp.windows keeps the mini-batches whole, so BatchNorm normalizes as it does
alone. keep= carries the best accuracy through a failure and --resume.
"""
import torch
import torch.nn.functional as F
from torch import nn
from torch.nn.utils import clip_grad_norm_
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp

EPOCHS = 3

torch.manual_seed(0)
points = torch.randn(768, 4)
labels = points.argmax(1)
loader = DataLoader(TensorDataset(points[:512], labels[:512]), 8, shuffle=True)
model = nn.Sequential(nn.Linear(4, 16), nn.BatchNorm1d(16), nn.ReLU(),
                      nn.Linear(16, 4))
opt = torch.optim.SGD(model.parameters(), lr=0.5)
schedule = torch.optim.lr_scheduler.CosineAnnealingLR(
    opt, EPOCHS * len(loader) // 4)
best = {"accuracy": 0.0}

loader = ebsp.join(model, opt, loader, keep=[best])
for epoch in range(ebsp.epoch(), EPOCHS):
    model.train()
    total, count = 0.0, 0  # a resumed epoch has only the rest of its samples
    for window in ebsp.windows(loader, 4):
        opt.zero_grad()
        for x, y in window:
            loss = F.cross_entropy(model(x), y)
            (loss / len(window)).backward()
            total, count = total + loss.item() * len(x), count + len(x)
        clip_grad_norm_(model.parameters(), 1.0)
        opt.step()
        schedule.step()
    print(f"epoch {epoch}: loss {ebsp.sum(total) / ebsp.sum(count):.3f}")
    if ebsp.evaluates():
        model.eval()
        with torch.no_grad():
            is_right = model(points[512:]).argmax(1) == labels[512:]
        accuracy = is_right.float().mean().item()
        if accuracy > best["accuracy"]:
            best["accuracy"] = accuracy
            torch.save(model.state_dict(), "best.pt")
