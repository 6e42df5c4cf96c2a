# SPDX-License-Identifier: Apache-2.0
"""Collators that make a row depend on its neighbours, and steps that fail on
some shares, alone and in lockstep; see lockstep.py."""
import os
import random
import re
import sys
from pathlib import Path

import torch
from torch import nn
from torch.nn import functional as F
from torch.nn.utils import rnn
from torch.utils.data import DataLoader, IterableDataset

import ebsp.torch
from common import passed, wait_until
from lockstep import ALONE

BATCH = 8


class Stream(IterableDataset):
    def __init__(self, samples):
        self.samples = samples

    def __iter__(self):
        return iter(random.sample(self.samples, len(self.samples)))


def draw_samples():
    return [torch.randn(n + 1, 2) for n in torch.randperm(4 * BATCH)]


def pad(samples):
    """The samples are on the second axis."""
    return rnn.pad_sequence(samples), torch.tensor(list(map(len, samples)))


def mix(samples):
    x, _ = pad(samples)
    weight = random.random() if random.random() < 0.7 else 1.0
    others = x[:, torch.randperm(len(samples))]
    return weight * x + (1 - weight) * others, weight


def read_padding(model, x, weight):
    return weight * (model(x)[0][-1] - x[0]).square().mean()


def await_restarts():
    """The first worker that has started again would finish by itself."""
    def have_come():
        log = Path("run/log").read_text()
        return all(re.search(f"rank={i} waits to enter|ready rank={i} life=1",
                             log) for i in range(2))

    if "because this worker had" in Path("run/log").read_text() and int(
            os.environ["EBSP_RESTARTS"]):
        wait_until(have_come)


def train(ebsp, loader, compute=read_padding):
    model = nn.RNN(2, 2)
    opt = torch.optim.SGD(model.parameters(), 0.1)
    loader = ebsp.join(model, opt, loader)
    for _ in range(3):
        for batch in loader:
            if ebsp is not ALONE:
                await_restarts()
            opt.zero_grad()
            compute(model, *batch).backward()
            opt.step()
    return nn.utils.parameters_to_vector(model.parameters())


def mixed(ebsp, **options):
    return train(ebsp, DataLoader(draw_samples(), BATCH, True, collate_fn=mix,
                                  **options))


def processes(ebsp):
    return mixed(ebsp, num_workers=2, persistent_workers=True)


def stream(ebsp, **options):
    return train(ebsp, DataLoader(Stream(draw_samples()), BATCH,
                                  collate_fn=mix, **options))


def stream_process(ebsp):
    return stream(ebsp, num_workers=1)


def squeezed(ebsp):
    def compute(model, x):
        return F.binary_cross_entropy_with_logits(
            model(x[None])[0].sum(2).squeeze(), x[:, 0])

    samples = [(x,) for x in torch.rand(4 * BATCH, 2)]
    return train(ebsp, DataLoader(samples, BATCH, True), compute)


def packed(ebsp):
    """The output is as long as the longest row, whatever the padding."""
    def compute(model, x, lengths):
        y, _ = rnn.pad_packed_sequence(model(rnn.pack_padded_sequence(
            x, lengths, enforce_sorted=False))[0])
        return ((y - x).square().sum((0, 2)) / lengths).mean()

    return train(ebsp, DataLoader(draw_samples(), BATCH, True, collate_fn=pad),
                 compute)


def skipped(ebsp):
    import accelerate

    accelerator, model = accelerate.Accelerator(cpu=True), nn.Linear(2, 2)
    model, opt, loader = accelerator.prepare(
        model, torch.optim.SGD(model.parameters(), 0.1),
        DataLoader(Stream(list(torch.randn(5 * BATCH, 2))), BATCH))
    loader = ebsp.join(model, opt, loader)
    for epoch in accelerate.skip_first_batches(loader, 2), loader:
        for x in epoch:
            opt.zero_grad()
            accelerator.backward(F.mse_loss(model(x), x))
            opt.step()
    return nn.utils.parameters_to_vector(model.parameters())


if __name__ == "__main__":
    models = []
    for module in ALONE, ebsp.torch:
        torch.manual_seed(3)
        random.seed(3)
        models.append(globals()[sys.argv[1]](module))
    if not ebsp.torch.over():  # which it is only after a stop
        assert torch.dist(*models) < 1e-5, torch.dist(*models)
    passed()
