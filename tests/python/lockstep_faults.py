# SPDX-License-Identifier: Apache-2.0
"""A script in lockstep that meets a fault or makes a mistake.

A file "do-WHAT-RANK" with a number of steps makes that worker do so once.
"""
import copy
import os
import signal
import sys
import time
from pathlib import Path

import torch
from torch import nn
from torch.nn import functional as F
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp
from common import record, wait_for

EPOCHS, SAMPLES = 6, 60
RANK = int(os.environ.get("EBSP_RANK", 0))
ACCUMULATE = int(os.environ.get("ACCUMULATE", 1))
SWITCH = int(os.environ.get("SWITCH", -1))  # the epoch of a new optimizer
LEAVE = int(os.environ.get("LEAVE", 0))  # an epoch after so many mini-batches
RATE = float(os.environ.get("RATE", 0.01))
GAMMA = float(os.environ.get("GAMMA", 0.7))
LOADERS = int(os.environ.get("LOADERS", 0))  # processes
STOPS_EARLY = "STOPS_EARLY" in os.environ
EXPECTS_BATCHES = "EXPECTS_BATCHES" in os.environ
SUMS = "SUMS" in os.environ  # a total after each epoch


def is_due(what):
    order = Path(f"do-{what}-{RANK}")
    if not order.exists() or ebsp.steps() < int(order.read_text()):
        return False
    order.unlink()
    return True


def await_newcomer():
    deadline = time.monotonic() + 200
    while "waits to enter" not in Path("run/log").read_text():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def misbehave(model):
    if is_due("die"):
        os.kill(os.getpid(), signal.SIGKILL)
    if is_due("await"):
        await_newcomer()
    if is_due("pause"):
        Path("paused").touch()
        wait_for("go")
    if is_due("drift"):
        model[0].bias.data += 1
    if is_due("mean"):
        ebsp.mean(1.0)
    if is_due("fill"):
        raise MemoryError


def main():
    torch.manual_seed(5)
    x = torch.randn(SAMPLES, 4)
    samples = TensorDataset(torch.arange(SAMPLES), x, x[:, :1].sin())
    model = nn.Sequential(nn.Linear(4, 8), nn.Tanh(), nn.Linear(8, 1))
    average, best = copy.deepcopy(model), {"loss": torch.inf}
    opt = torch.optim.Adam(model.parameters(), RATE, eps=1e-3)
    loader = ebsp.join(model, opt,
                       DataLoader(samples, 12, True, num_workers=LOADERS),
                       keep=[average, best])
    schedule = torch.optim.lr_scheduler.StepLR(opt, 1, GAMMA)
    for epoch in range(ebsp.epoch() if Path("ask").exists() else 0, EPOCHS):
        if epoch == SWITCH:
            opt = torch.optim.SGD(model.parameters(), 0.05, momentum=0.9)
        n_batches = 0
        for i, (numbers, x, y) in enumerate(loader):
            n_batches += 1
            misbehave(model)
            F.mse_loss(model(x), y).backward()
            record(numbers)
            if i % ACCUMULATE:
                continue
            opt.step()
            opt.zero_grad()
            for a, p in zip(average.parameters(), model.parameters()):
                a.data.lerp_(p.data, 0.1)
            if i + 1 == LEAVE:
                break
        assert n_batches or not EXPECTS_BATCHES
        if SUMS:
            ebsp.sum(n_batches)
        schedule.step()
        if is_due("fill-evaluating"):
            raise RuntimeError("CUDA error: CUBLAS_STATUS_ALLOC_FAILED")
        torch.save(model[0].bias.tolist(), f"epoch-{epoch}.pt")
        loss = F.mse_loss(model(samples[:][1]), samples[:][2]).item()
        if STOPS_EARLY and loss > 0.9 * best["loss"]:
            break
        best["loss"] = loss
    values = [*model.parameters(), *average.parameters()]
    if ebsp.evaluates() and is_due("die-saving"):
        os.kill(os.getpid(), signal.SIGKILL)
    text = " ".join(f"{v:.8f}" for x in values for v in x.flatten().tolist())
    Path(f"{sys.argv[1]}-{RANK}").write_text(text)
    if ebsp.evaluates():
        Path(sys.argv[1]).write_text(text)


if __name__ == "__main__":
    main()
