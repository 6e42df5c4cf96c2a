# SPDX-License-Identifier: Apache-2.0
"""Trains a PyTorch model with buffers, and saves it as final-RANK.npz."""
import copy
import warnings

import numpy as np
import torch
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp
from common import passed

EPOCHS, SAMPLES, BATCH = 3, 48, 4

warnings.simplefilter("error", UserWarning)
torch.manual_seed(0)
model = nn.Sequential(nn.Linear(3, 4), nn.BatchNorm1d(4), nn.Linear(4, 1))
model.register_buffer("mask", torch.tensor([0.1, -torch.inf]))
model.register_buffer("digits", torch.tensor([1 / 3], dtype=torch.float64))
start = copy.deepcopy(model)
inputs = torch.randn(SAMPLES, 3) * 3 + 2
opt = torch.optim.SGD(model.parameters(), lr=0.02, momentum=0.5)
schedule = torch.optim.lr_scheduler.ExponentialLR(opt, 0.97)
plain = DataLoader(TensorDataset(inputs, inputs[:, :1]), BATCH, shuffle=True)

loader = ebsp.join(model, opt, plain, EPOCHS, schedule)
for _ in range(EPOCHS):
    for x, y in loader:
        opt.zero_grad()
        (model(x) - y).square().mean().backward()
        opt.step()

assert schedule.last_epoch == EPOCHS * len(plain)
assert model.mask.equal(start.mask) and model.digits.equal(start.digits)
assert model[1].running_mean.norm() > 1
np.savez(f"final-{ebsp.rank()}", **{
    name: tensor.numpy() for name, tensor in model.state_dict().items()
    if tensor.is_floating_point()})
passed()
