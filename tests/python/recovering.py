# SPDX-License-Identifier: Apache-2.0
"""A loop whose variables follow from all of its earlier steps.

    recovering.py FOLDER WORD...

It stops early, steers its rate, and keeps a history, moving averages, its best
weights and its best file. All that ends up in FOLDER. The words are:

    accumulating  two mini-batches make a step
    stacked       an optimizer of its own needs gradients, and counts its steps
    closure       L-BFGS calls a closure, which counts its calls
    crops         the process of the loader draws random numbers
    mixup         the data set and the loop draw from one generator of Python
    cached        it draws random numbers while it fills a cache
    shifted       then it draws a number that changes its mini-batches
    patient       it does not stop early
"""
import copy
import os
import random
import sys
import tempfile
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy
import torch
from torch import nn
from torch.nn import functional as F
from torch.optim import swa_utils
from torch.utils.data import DataLoader, Dataset, default_collate

FOLDER, WORDS = Path(sys.argv[1]), sys.argv[2:]
IS_AUGMENTED = "crops" in WORDS or "mixup" in WORDS
random.seed(0)
torch.manual_seed(0)
X = torch.randn(64, 4)
Y = (X[:, :3] + 1.5 * torch.randn(64, 3)).argmax(1)
# What this process has really done, where ebsp does not look.
work = memoryview(bytearray(24)).cast("q")
LOADS, EVALUATIONS, UPDATES = range(3)


class Samples(Dataset):
    def __init__(self, first, is_training):
        self.first, self.is_training = first, is_training

    def __len__(self):
        return 32

    def __getitem__(self, i):
        work[LOADS] += not self.is_training
        shift = self.is_training and IS_AUGMENTED and random.random()
        return X[self.first + i] + shift, Y[self.first + i]


class Network(nn.Sequential):
    def forward(self, x):
        work[EVALUATIONS] += not self.training
        return super().forward(x)


class Stacked(torch.optim.Optimizer):
    n_steps = 0

    @torch.no_grad()
    def step(self):
        work[UPDATES] += 1
        self.n_steps += 1
        for group in self.param_groups:
            size = torch.stack([x.grad.norm() for x in group["params"]]).sum()
            for x in group["params"]:
                x -= 30 * group["lr"] / float(size) / self.n_steps**.5 * x.grad


@dataclass
class Patience:
    least: float = numpy.inf
    left: int = 5

    def is_over(self, loss):
        self.least, self.left = ((loss, 5) if loss < self.least
                                 else (self.least, self.left - 1))
        return self.left == 0


def validate(model, loader):
    model.eval()
    total, guesses = 0, []
    with torch.no_grad():
        for x, y in loader:
            scores = model(x)
            total += F.cross_entropy(scores, y) / len(loader)
            guesses.extend((scores.argmax(1) == y).numpy())
    model.train()
    return total, numpy.mean(guesses)


def make_optimizer(parameters):
    if "stacked" in WORDS:
        return Stacked(parameters, {"lr": 0.05})
    if "closure" in WORDS:
        return torch.optim.LBFGS(parameters, 0.1, 2)
    return torch.optim.Adam(parameters, 0.05)


def save(name, *values):
    (FOLDER / name).write_text("".join(
        f"{x}\n" for value in values
        for x in torch.as_tensor(value).flatten().tolist()))


def collate(shift, samples):
    x, y = default_collate(samples)
    return [x + shift, y]


def load_codes():
    """It stands for the latents that an autoencoder samples."""
    cache = Path(f"{FOLDER}.codes")
    if not cache.exists():
        torch.save(torch.cat([x + torch.randn_like(x) / 9
                              for x in DataLoader(X, 16)]), cache)
    return torch.load(cache)


def main(accelerator=None):
    FOLDER.mkdir(exist_ok=True)
    model = Network(nn.Linear(4, 8), nn.Tanh(), nn.Linear(8, 3))
    opt = make_optimizer(model.parameters())
    plateau = torch.optim.lr_scheduler.ReduceLROnPlateau(opt, "max", 0.7, 1)
    averages = [swa_utils.AveragedModel(
        model, multi_avg_fn=swa_utils.get_ema_multi_avg_fn(decay))
        for decay in (0.9, 0.99)]
    shadow = [x.detach().clone() for x in model.parameters()]
    if "cached" in WORDS:
        X.copy_(load_codes())
    shift = torch.rand(4) if "shifted" in WORDS else 0
    loader = DataLoader(Samples(0, True), 8, shuffle=True,
                        num_workers="crops" in WORDS,
                        collate_fn=partial(collate, shift))
    held_out = DataLoader(Samples(32, False), 8)
    if accelerator:
        model, opt, loader = accelerator.prepare(model, opt, loader)
    best, best_name, kept = torch.tensor(9.0), None, None
    scratch = tempfile.TemporaryDirectory()
    history, patience, n_passes = [], Patience(), 0

    def make_pass():
        nonlocal n_passes
        n_passes += 1
        if "closure" in WORDS:
            opt.zero_grad()
        (loss := F.cross_entropy(model(x), y)).backward()
        return loss

    for epoch in range(30):
        total = 0.0
        for i, (x, y) in enumerate(loader):
            if "closure" in WORDS:
                total += opt.step(make_pass).item()
            else:
                total += make_pass().item() * (
                    random.random() if "mixup" in WORDS else 1)
                if "accumulating" in WORDS and i % 2 == 0:
                    continue
                opt.step()
                opt.zero_grad()
            for average in averages:
                average.update_parameters(model)
            for own, parameter in zip(shadow, model.parameters()):
                own.data.lerp_(parameter.data, 0.1)
        loss, accuracy = validate(model, held_out)
        plateau.step(accuracy)
        history += total, float(loss), accuracy
        print(f"epoch {epoch}: {total:.3f} {loss:.3f} {accuracy:.3f}",
              f"{opt.param_groups[0]['lr']:.4f}", flush=True)
        if (not accelerator or accelerator.is_main_process) and loss < best:
            if best_name:
                os.remove(FOLDER / best_name)
            best, best_name = loss, f"best-{epoch}"
            kept = copy.deepcopy(model.state_dict())
            save(best_name, *kept.values())
            torch.save(kept, f"{scratch.name}/best.pt")
        if patience.is_over(loss.item()) and "patient" not in WORDS:
            break
    if not accelerator or accelerator.is_main_process:
        save("result", n_passes, best, history, *kept.values(), *shadow,
             *torch.load(f"{scratch.name}/best.pt").values(),
             *(x for holder in (model, *averages)
               for x in holder.state_dict().values()))
    print("work:", *work)


if __name__ == "__main__":
    main()
