# SPDX-License-Identifier: Apache-2.0
"""Most shares of two samples have no loss. Each argument names a way to deal
with that, for one epoch, and the model must be that of the script alone."""
import copy
import sys

import torch
from torch.nn.utils import clip_grad_norm_

import ebsp.torch as ebsp
from common import passed

if "accelerate" in sys.argv:
    from accelerate import Accelerator


def clip(way, parameters):
    if way == "accelerate":
        Accelerator(cpu=True).clip_grad_norm_(parameters, 0.01)
    elif way == "imported":
        clip_grad_norm_(parameters, 0.01)
    else:
        for x in parameters:
            if x.grad is not None:
                x.grad.clamp_(-0.01, 0.01)


def train(model, opt, loader):
    for way in sys.argv[1:]:
        for i, (x, counts) in enumerate(loader):
            if counts.any():
                (model(x[counts]).square().sum() / len(x)).backward()
            elif way in ("constant", "accumulated"):
                (torch.zeros((), requires_grad=True) / 2).backward()
            if way != "accumulated" or i % 2:
                clip(way, model.parameters())
                opt.step()
                opt.zero_grad(set_to_none=True)


torch.manual_seed(0)
loader = torch.utils.data.DataLoader(
    [(torch.randn(4), i % 8 == 1 or i == 6) for i in range(32)], 8)
model = torch.nn.Linear(4, 1)
alone = copy.deepcopy(model)
train(alone, torch.optim.SGD(alone.parameters(), 1), loader)
opt = torch.optim.SGD(model.parameters(), 1)
train(model, opt, ebsp.join(model, opt, loader))
assert torch.allclose(model.weight, alone.weight, atol=1e-6)
passed()
