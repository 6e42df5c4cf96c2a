# SPDX-License-Identifier: Apache-2.0
"""Habits that mean something else in a run get a warning. For two workers."""
import unittest
import warnings

import torch
from torch.utils.data import DataLoader

import ebsp.torch as ebsp
from common import passed, refused
from ebsp.torch._table import Table
from ebsp.torch._watch import check_loader, check_plateau

model = torch.nn.Linear(1, 1)
opt = torch.optim.SGD(model.parameters(), lr=0.1)
loader = ebsp.join(model, opt, DataLoader(torch.ones(12, 1)), epochs=4)


def warned(pattern):
    return unittest.TestCase().assertWarnsRegex(UserWarning, pattern)


def steps():
    for x in loader:
        opt.zero_grad()
        model(x).sum().backward()
        yield opt.step()


warnings.simplefilter("error", UserWarning)
list(steps())
with warned('writes to parameter "bias"'):
    for _ in steps():
        model.bias.data.clamp_(5, 6)
with warned("as schedule="):
    for _ in steps():
        opt.param_groups[0]["lr"] *= 0.9

unused = len(list(loader))
with warned("goes on after the 4 epochs") as caught:
    assert not list(loader)
assert (unused > 1) == any("without a step" in str(warning.message)
                           for warning in caught.warnings)
with refused("while not ebsp.over"):
    while True:
        list(loader)

with warned("all of its list"):
    check_loader([1, 2])
check_plateau()
plateau = torch.optim.lr_scheduler.ReduceLROnPlateau(opt)
with warned("begins again at its first rate"):
    check_plateau()
table = Table(model, opt)
before = table.digest_constants()
model.register_buffer("permutation", torch.arange(3))
assert table.digest_constants() != before
passed()
