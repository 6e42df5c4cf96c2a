# SPDX-License-Identifier: Apache-2.0
"""samplers.py KIND [OPTION...]: trains on a sampler that depends on its
earlier epochs, and writes its weight into a file."""
import argparse
import itertools
import random
import subprocess

import torch
from torch.utils.data import DataLoader, DistributedSampler

import ebsp.torch as ebsp

SAMPLES, BATCH = 32, 4
STOP = 10  # a step of the second epoch
state = {"rounds": 0}


class Curriculum:
    """Its count shows only from the third epoch on."""

    epoch = 0

    def __iter__(self):
        self.epoch += 1
        n = SAMPLES if self.epoch > 2 else SAMPLES // 2
        return iter((torch.randperm(SAMPLES) % n).tolist())


class Lazy:
    """It draws from a generator of its own while the loader reads it."""

    def __init__(self):
        self.generator = random.Random(0)

    def __iter__(self):
        generator = self.generator
        return (generator.randrange(SAMPLES) for _ in range(SAMPLES))


class Global:
    def __iter__(self):
        state["rounds"] += 1
        return (i * state["rounds"] % SAMPLES for i in range(SAMPLES))


class Weighted:
    """The loop changes it during an epoch, for the next one."""

    def __init__(self):
        self.weights = torch.ones(SAMPLES)

    def __iter__(self):
        return iter(torch.multinomial(self.weights, SAMPLES, True).tolist())


def make_list():
    return list(range(SAMPLES))[::-1]


def make_seedable():
    from accelerate.data_loader import SeedableRandomSampler
    return SeedableRandomSampler(data_source=range(SAMPLES), data_seed=0)


KINDS = {"curriculum": Curriculum, "lazy": Lazy, "global": Global,
         "weighted": Weighted, "list": make_list, "shuffled": make_list,
         "seedable": make_seedable,
         "told": lambda: DistributedSampler(range(SAMPLES), 1, 0)}

p = argparse.ArgumentParser()
p.add_argument("kind", choices=KINDS)
p.add_argument("--epochs", type=int, default=4)
p.add_argument("--keep", action="store_true")
p.add_argument("--prepare", action="store_true")
p.add_argument("--evaluate", action="store_true", help="on the same loader")
p.add_argument("--leave", type=int, help="each epoch after so many steps")
p.add_argument("--stop")
o = p.parse_args()

random.seed(0)
torch.manual_seed(0)
model, sampler = torch.nn.Linear(1, 1), KINDS[o.kind]()
opt = torch.optim.SGD(model.parameters(), 0.05)
loader = DataLoader(torch.linspace(0, 2, SAMPLES)[:, None], BATCH,
                    sampler=sampler)
if o.prepare:
    from accelerate import Accelerator
    loader = Accelerator().prepare(loader)
loader = ebsp.join(model, opt, loader, keep=[sampler, state] * o.keep)
for epoch in range(0 if o.kind == "told" else ebsp.epoch(), o.epochs):
    if o.kind == "told":
        sampler.set_epoch(epoch)
    for x in itertools.islice(loader, o.leave and o.leave - ebsp.position()):
        if o.stop and ebsp.steps() == STOP:
            subprocess.run([o.stop, "ctl", "run", "stop"], check=True)
        if o.kind == "weighted":
            sampler.weights[int(x.sum() * 3)] += 9
        opt.zero_grad()
        (model(x) - x.square()).square().mean().backward()
        opt.step()
    if o.evaluate and ebsp.evaluates():
        with torch.no_grad():
            list(loader)
    if o.kind == "shuffled":
        random.shuffle(sampler)
if ebsp.evaluates():
    with open("weight", "w") as file:
        print(model.weight.item(), file=file)
