# SPDX-License-Identifier: Apache-2.0
"""PyTorch scripts whose workers decide differently between two means.

Each is run under balance with local steps, and ends with one good model.
"""
import sys

import torch
from torch import nn
from torch.nn import functional as F
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp
from common import passed


def are_equal():
    vector = nn.utils.parameters_to_vector(model.parameters()).detach()
    first, *others = ebsp.sum({str(ebsp.rank()): vector}).values()
    return all(map(first.equal, others))


def searching(loader):
    """The line search of L-BFGS needs more passes in one worker."""
    opt = torch.optim.LBFGS(model.parameters(), max_iter=4,
                            line_search_fn="strong_wolfe")
    loader = ebsp.join(model, opt, loader)
    for x, y in loader:
        def closure():
            opt.zero_grad()
            loss = F.mse_loss(model(x), y)
            loss.backward()
            return loss

        opt.step(closure)


def overflowing(loader):
    """Two optimizers accumulate, and the scaler of one worker leaves out
    steps. One epoch is left between two means, and the script saves."""
    opts = [torch.optim.Adam(model[0].parameters(), 0.03),
            torch.optim.SGD(model[2].parameters(), 0.05, 0.5)]
    scaler = torch.amp.GradScaler("cpu")
    loader = ebsp.join(model, opts, loader)
    for epoch in range(4):
        for i, (x, y) in enumerate(loader, 1):
            loss = F.mse_loss(model(x), y) / 2
            overflows = ebsp.rank() == 1 and i == 5
            scaler.scale(loss * 1e38 if overflows else loss).backward()
            if i % 2 == 0:
                for opt in opts:
                    scaler.step(opt)
                    opt.zero_grad()
                scaler.update()
                assert are_equal() == (i % 6 == 0), i
            if (epoch, i) == (2, 8):
                break
        torch.save(model.state_dict(), "model.pt")


def scheduling(loader):
    """The schedule multiplies the rate of the step before, and the worker that
    evaluates halves its rate after each epoch."""
    opt = torch.optim.SGD(model.parameters(), 0.2)
    schedule = torch.optim.lr_scheduler.ExponentialLR(opt, 0.99)
    loader = ebsp.join(model, opt, loader)
    for epoch in range(3):
        for i, (x, y) in enumerate(loader, 1):
            opt.zero_grad()
            F.mse_loss(model(x), y).backward()
            opt.step()
            schedule.step()
            if i > 8:
                rate = 0.2 * 0.5 ** epoch * 0.99 ** schedule.last_epoch
                assert abs(opt.param_groups[0]["lr"] / rate - 1) < 1e-9, i
        if ebsp.evaluates():
            opt.param_groups[0]["lr"] /= 2


def disagreeing(loader):
    """Only the lead finds that its loss no longer falls."""
    opt = torch.optim.SGD(model.parameters(), 0.2)
    plateau = torch.optim.lr_scheduler.ReduceLROnPlateau(opt, "min", 0.5, 0)
    loader = ebsp.join(model, opt, loader)
    for epoch in range(3):
        for x, y in loader:
            opt.zero_grad()
            F.mse_loss(model(x), y).backward()
            opt.step()
        plateau.step(1 if ebsp.evaluates() else 3 - epoch)


torch.manual_seed(0)
inputs = torch.randn(960, 6)
targets = inputs @ torch.randn(6, 1) / 3
model = nn.Sequential(nn.Linear(6, 16), nn.Tanh(), nn.Linear(16, 1))
globals()[sys.argv[1]](DataLoader(TensorDataset(inputs, targets), 48, True))
assert are_equal()
assert F.mse_loss(model(inputs), targets) < targets.var() / 4
passed()
