# SPDX-License-Identifier: Apache-2.0
"""Three trainings of an unchanged loop, each with a best model and an early
stop. The second has a new head on the first model, and the third trains all
layers of a copy of the second.

    transfer.py FOLDER [accumulating] [halving] [drifting]

Before a mini-batch it waits while the file gate-TRAINING-EPOCH-BATCH exists,
and says so. It runs a file with that name and ".sh" on its process id.
"""
import copy
import os
import sys
import time

import torch
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

FOLDER, EVERY = sys.argv[1], 1 + ("accumulating" in sys.argv)
PATIENCE = int(os.getenv("PATIENCE", "2"))

torch.set_default_dtype(torch.float64)
torch.manual_seed(1)
x = torch.randn(96, 6)
y = (x[:, 0] + 1.5 * torch.randn(96) > 0).long()
loaders = {"train": DataLoader(TensorDataset(x[:48], y[:48]), 8, shuffle=True),
           "val": DataLoader(TensorDataset(x[48:], y[48:]), 16)}


def say(line):
    print("script:", line)
    with open(f"{FOLDER}/log", "a") as log:
        print(line, file=log)


def pass_gate(gate):
    if os.path.exists(f"{gate}.sh"):
        os.system(f"sh {gate}.sh {os.getpid()}")
    if os.path.exists(gate):
        print("waits at", gate, flush=True)
    while os.path.exists(gate):
        time.sleep(0.05)


class Drifting(nn.Tanh):
    """From the third epoch on its offset grows with each pass."""

    def __init__(self):
        super().__init__()
        self.register_buffer("offset", torch.zeros(4))

    def forward(self, x):
        if self.training and epoch >= 2 and "drifting" in sys.argv:
            self.offset += 0.05
        return super().forward(x - self.offset)


def train(model, parameters, name):
    global epoch
    opt = torch.optim.SGD(parameters, 0.3, momentum=0.9)
    schedule = torch.optim.lr_scheduler.StepLR(opt, 2, 0.8)
    best, best_loss, n_worse = copy.deepcopy(model.state_dict()), 1e9, 0
    for epoch in range(30):
        for phase, loader in loaders.items():
            model.train(phase == "train")
            total, n_right = 0.0, 0
            for i, (inputs, labels) in enumerate(loader):
                pass_gate(f"gate-{name}-{epoch}-{i}")
                with torch.set_grad_enabled(phase == "train"):
                    outputs = model(inputs)
                    loss = nn.functional.cross_entropy(outputs, labels)
                    if phase == "train":
                        (loss / EVERY).backward()
                if phase == "train" and (i + 1) % EVERY == 0:
                    opt.step()
                    opt.zero_grad()
                total += loss.item()
                n_right += (outputs.argmax(1) == labels).sum()
            say(f"{name} {epoch} {phase} {total:.3f} {n_right / 48:.3f}")
        schedule.step()
        n_worse += 1
        if total < best_loss:
            best, best_loss = copy.deepcopy(model.state_dict()), total
            n_worse = 0
            with open(f"{FOLDER}/best", "w") as file:
                print(name, epoch, file=file)
        if n_worse == PATIENCE:
            break
    model.load_state_dict(best)
    return best_loss


os.makedirs(FOLDER, exist_ok=True)
first = nn.Sequential(nn.Linear(6, 16), nn.Tanh(), nn.Linear(16, 2))
scores = [train(first, first.parameters(), "first")]
if "halving" in sys.argv:  # a resumed script does that twice
    first[0].weight.data /= 2
second = nn.Sequential(*copy.deepcopy(first)[:2].requires_grad_(False),
                       nn.Linear(16, 4), Drifting(), nn.Linear(4, 2))
scores.append(train(second, second[2:].parameters(), "second"))
third = copy.deepcopy(second).requires_grad_()
scores.append(train(third, third.parameters(), "third"))
with torch.no_grad():
    for number in scores + [f(x).sum() for f in (first, second, third)]:
        say(f"{number:.3f}")
