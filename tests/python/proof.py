# SPDX-License-Identifier: Apache-2.0
"""A script for `ebsp check -p balance`; its argument chooses a habit."""
import sys

import torch
from torch import nn
from torch.nn import functional as F
from torch.utils.data import DataLoader, TensorDataset, default_collate

import ebsp.torch as ebsp

habit = sys.argv[1]
inputs, labels = torch.randn(32, 6), torch.randint(3, (32, 5))
labels[::3, 1:] = labels[12:16, 2:] = -100  # padding
model = nn.Sequential(nn.Linear(6, 8), nn.BatchNorm1d(8), nn.Dropout(),
                      nn.Tanh(), nn.Linear(8, 15))
opt = torch.optim.Adam(model.parameters(), 0.1)


def compute(x, y):
    scores = model(x).view(-1, 3, 5)
    if habit == "tokens":
        return scores.square().sum(1)[y >= 0].mean()
    if habit != "labels":
        ebsp.weigh((y >= 0).sum())
    if habit == "noise":
        scores = scores + torch.poisson(torch.ones_like(scores))
    if habit == "held":  # noise with a row for each sample
        scores = scores * torch.rand(len(x), 1, 1) + torch.randn_like(scores)
        scores = scores + torch.randn(3, len(x), 5).transpose(0, 1)
    return F.cross_entropy(scores, y)


def mix(samples):
    x, y = default_collate(samples)
    return x.lerp(x[torch.randperm(len(x))], 0.3), y


def draw():
    rows = ebsp.share(torch.randint(32, (16,)))
    return inputs[rows], labels[rows]


if habit == "ahead":
    ebsp.join(model, opt)
    draw()  # a peek
    batch = draw()
    for _ in range(100):
        loss = compute(*batch)
        batch = draw()
        loss.backward()
        opt.step()
        opt.zero_grad()
else:
    loader = DataLoader(TensorDataset(inputs, labels), 16,
                        collate_fn=mix if habit == "held" else None)
    loader = ebsp.join(model, opt, loader)
    next(iter(loader))
    schedule = torch.optim.lr_scheduler.StepLR(opt, 2)
    for batch in loader:
        opt.zero_grad()
        compute(*batch).backward()
        opt.step()
        model[0].weight.data.mul_(0.9)  # which the proof takes back
        schedule.step()
        torch.save(model.state_dict(), "saved")
open("saved", "w").close()
