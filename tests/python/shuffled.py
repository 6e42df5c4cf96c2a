# SPDX-License-Identifier: Apache-2.0
"""Records the samples that a shuffling, prefetching loader delivers.

With "pause", each process stops after some steps until the file "go" exists;
those of rank 1 first append their id and their loader's to "paused".
"""
import argparse
import multiprocessing
import os
import warnings

import torch
from torch.utils.data import DataLoader, SubsetRandomSampler

import ebsp.torch as ebsp
from common import passed, record, wait_for

EPOCHS, SAMPLES = 5, 50

parser = argparse.ArgumentParser()
parser.add_argument("mode", choices=["pause", "subset", "broken"])
mode = parser.parse_args().mode


class Numbers:
    def __len__(self):
        return SAMPLES

    def __getitem__(self, i):
        if mode == "broken":
            raise ValueError("this sample is broken")
        return i


def pause():
    if ebsp.rank() == 1:
        with open("paused", "a") as file:
            print(os.getpid(), multiprocessing.active_children()[0].pid,
                  file=file)
    wait_for("go")


def main():
    warnings.simplefilter("error", UserWarning)
    model = torch.nn.Linear(1, 1)
    opt = torch.optim.SGD(model.parameters(), lr=0.3)
    schedule = torch.optim.lr_scheduler.ExponentialLR(opt, 0.99)
    order = {"shuffle": True}
    if mode == "subset":
        order = {"sampler": SubsetRandomSampler(
            range(SAMPLES), torch.Generator().manual_seed(os.getpid()))}
    plain = DataLoader(Numbers(), 4, num_workers=1, **order)
    loader = ebsp.join(model, opt, plain, EPOCHS, schedule)
    batches = (batch for _ in range(EPOCHS) for batch in loader)
    for steps, batch in enumerate(batches):
        if mode == "pause" and steps == 7:
            pause()
        opt.zero_grad()
        (model.bias - 5).square().div(2).backward()
        opt.step()
        schedule.step()
        record(batch)
    assert schedule.last_epoch == EPOCHS * len(plain), schedule.last_epoch
    assert abs(model.bias - 5) < 0.5, model.bias  # it began at least 4 away
    passed()


if __name__ == "__main__":
    main()
