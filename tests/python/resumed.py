# SPDX-License-Identifier: Apache-2.0
"""A script with an optimizer of its own that knows its place, for two workers
of bsp. The argument is the number of epochs, each of four updates."""
import sys
import warnings

import torch
from torch.optim.swa_utils import AveragedModel
from torch.utils.data import DataLoader

import ebsp.torch as ebsp
from common import passed

warnings.simplefilter("error", UserWarning)
model = torch.nn.Linear(1, 1, bias=False)
torch.nn.init.zeros_(model.weight)
average = AveragedModel(model)
opt = torch.optim.SGD(model.parameters(), lr=1)
epochs = int(sys.argv[1])
loader = ebsp.join(model, None, DataLoader(range(8)), epochs, keep=[average])


def step(gradient):
    """Returns what the run has moved by."""
    before = model.weight.item()
    model.weight.grad = torch.full((1, 1), -float(gradient))
    opt.step()
    average.update_parameters(model)
    ebsp.step()
    return model.weight.item() - before


for epoch in range(ebsp.epoch(), epochs):
    assert (ebsp.epoch(), ebsp.steps()) == (epoch, 4 * epoch)
    assert average.n_averaged == 4 * epoch
    assert (average.module.weight > 0) == (epoch > 0)
    moves = []
    for _ in loader:
        ebsp.weigh(3 if ebsp.rank() else 1)
        moves.append(step(5 if ebsp.rank() else 1))
    # The other worker hears of a new rate with the order after the first step.
    assert moves[1:] == [2 if epoch == 1 else 4] * 3, moves
    if ebsp.evaluates():
        opt.param_groups[0]["lr"] /= 2
passed()
