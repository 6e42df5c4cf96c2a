# SPDX-License-Identifier: Apache-2.0
"""The script that soak.py disturbs. Its steps mostly wait.

The arguments are "windows" or "cut", and who saves: "lead" or "all". The model
counts how often each sample has reached it. The files for soak.py are in the
folder above, which all machines share.
"""
import itertools
import os
import sys
import time
from pathlib import Path

import torch
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp

SAMPLES, BATCH, WINDOW = 192, 24, 3
WIDTH = 180  # gives enough parameters to keep the desktop's cables busy
STEP_SECONDS = 0.25
CALM, EPOCHS = Path("../calm"), Path("../epochs")


class Model(nn.Module):
    def __init__(self):
        super().__init__()
        self.net = nn.Sequential(nn.Linear(4, WIDTH), nn.Tanh(),
                                 nn.Linear(WIDTH, WIDTH), nn.Tanh(),
                                 nn.Linear(WIDTH, 1))
        self.tally = nn.Parameter(torch.zeros(SAMPLES))

    def forward(self, numbers, x, y):
        return (self.net(x) - y).square().sum() - self.tally[numbers].sum()


def has_ended(epoch):
    return EPOCHS.is_symlink() and epoch >= int(os.readlink(EPOCHS))


def train(way, saver, after_step):
    torch.manual_seed(5)
    x, order, model = torch.randn(SAMPLES, 4), torch.Generator(), Model()
    samples = TensorDataset(torch.arange(SAMPLES), x, x[:, :1].sin())
    opt = torch.optim.SGD([{"params": model.net.parameters(), "momentum": 0.9},
                           {"params": [model.tally], "lr": 1}], 1e-4)
    batch = BATCH // WINDOW if way == "windows" else BATCH
    loader = ebsp.join(model, opt,
                       DataLoader(samples, batch, True, generator=order),
                       reduction="sum")
    for epoch in itertools.takewhile(lambda e: not has_ended(e),
                                     itertools.count()):
        order.manual_seed(epoch)
        for window in (ebsp.windows(loader, WINDOW) if way == "windows"
                       else ([rows] for rows in loader)):
            opt.zero_grad()
            for rows in window:
                model(*rows).backward()
            opt.step()
            after_step()
        if saver == "all" or ebsp.evaluates():
            torch.save(model.state_dict(), "model.pt")
        # The training lasts as long as the faults do. The lead decides ahead,
        # so that all workers end with the same epoch.
        if CALM.exists() and not EPOCHS.is_symlink() and ebsp.evaluates():
            EPOCHS.symlink_to(str(epoch + 3))
    return model


def main():
    with open(f"../{Path.cwd().name}.steps", "a", buffering=1) as journal:
        def after_step():
            print(os.getpid(), ebsp.rank(), file=journal)
            time.sleep(STEP_SECONDS)

        train(*sys.argv[1:], after_step)


if __name__ == "__main__":
    main()
