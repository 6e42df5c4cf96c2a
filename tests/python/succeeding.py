# SPDX-License-Identifier: Apache-2.0
"""A loop that accumulates, and whose files follow from its training losses.

    succeeding.py FOLDER PLACE [copying]

The first process of worker 0 is killed at that place of its third epoch:

    pass     in the first pass after the files of the epoch before
    step     between the all-reduce and the step of the optimizer
    end      before it saves the files

With `copying` the script keeps its best weights in memory. With `summing` it
adds up the losses of all steps in a tensor, and with `measuring` in a module.
With `averaging` it updates a moving average in each mini-batch.
With `failing` that process raises an error behind the loop.
"""
import os
import signal
import sys
from pathlib import Path

import torch
from torch.utils.data import DataLoader

FOLDER, PLACE, *WORDS = Path(sys.argv[1]), *sys.argv[2:]
RANK = os.getenv("EBSP_" + "RANK")  # ebsp does not see this question


class Metric(torch.nn.Module):
    total = torch.zeros(())

    def forward(self, outputs):
        self.total = self.total + outputs.detach().mean()


def pass_by(place, epoch):
    if (place, epoch, RANK) == (PLACE, 2, "0"):
        os.kill(os.getpid(), signal.SIGKILL)


def save(name, values):
    (FOLDER / name).write_text("".join(f"{x}\n" for x in values))


def main():
    torch.manual_seed(0)
    model = torch.nn.Linear(4, 2)
    opt = torch.optim.SGD(model.parameters(), 0.35)
    loader = DataLoader(torch.randn(32, 4), 8, shuffle=True)
    FOLDER.mkdir(exist_ok=True)
    best, best_name, kept = float("inf"), None, None
    of_step, total, metric = 0, 0, Metric()
    mean = model.weight.detach().clone()
    for epoch in range(6):
        losses = []
        for i, x in enumerate(loader):
            outputs = model(x)
            loss = (outputs - x[:, :2].square()).square().mean()
            pass_by("pass", epoch)
            loss.backward()
            losses.append(loss.item())
            of_step += loss.detach()
            if "measuring" in WORDS:
                metric(outputs)
            if "averaging" in WORDS:
                mean.lerp_(model.weight.detach(), 0.1)
            if i % 2:
                torch.nn.utils.clip_grad_norm_(model.parameters(), 2)
                pass_by("step", epoch)
                opt.step()
                opt.zero_grad()
                losses.append(of_step.item())
                if "summing" in WORDS:
                    total += of_step
                of_step = 0
        pass_by("end", epoch)
        save(f"losses-{epoch}", [*losses, float(total), metric.total.item()])
        if losses[3] < best:
            if best_name:
                os.remove(FOLDER / best_name)
            best, best_name = losses[3], f"best-{epoch}"
            save(best_name, model.weight.flatten().tolist())
            if "copying" in WORDS:
                kept = model.weight.detach().clone()
    assert "failing" not in WORDS or RANK != "0"
    save("mean", mean.flatten().tolist())
    save("result", (model.weight if kept is None else kept).flatten().tolist())


main()
