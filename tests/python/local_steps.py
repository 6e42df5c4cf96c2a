# SPDX-License-Identifier: Apache-2.0
"""Local steps in lockstep give what their formula gives.

  local_steps.py LOOP STEPS[+OVERLAP] [TOLERANCE]

Each worker notes the shares that it has computed. At the end every worker
trains all of them once more, with a model and an optimizer for each rank, and
takes their mean by samples every STEPS steps and after each epoch. With STEPS
0 the policy chooses, and the workers only have to end with one good model.
An overlap needs a loader.
"""
import copy
import itertools
import os
import sys

import torch
from torch import nn
from torch.nn import functional as F
from torch.utils.data import DataLoader

import ebsp.torch as ebsp
from common import passed
from lockstep import data, network

EPOCHS, BATCHES, SIZE = 3, 8, 48


def make_optimizer(model):
    return torch.optim.Adam(model.parameters(), 0.004, eps=1e-3)


def compute_loss(model, rows):
    x, y = samples[torch.tensor(rows)]
    return F.mse_loss(model(x), y)


def with_loader(model, opt, step):
    loader = ebsp.join(model, opt, DataLoader(range(len(samples)), SIZE, True))
    for epoch in range(EPOCHS):
        for rows in loader:
            step(compute_loss(model, rows.tolist()), rows)


def ahead(model, opt, step):
    """The next mini-batch is drawn between forward and backward."""
    ebsp.join(model, opt)
    following = ebsp.share(torch.randint(len(samples), (SIZE,)))
    for _ in range(EPOCHS * BATCHES):
        rows = following
        loss = compute_loss(model, rows.tolist())
        following = ebsp.share(torch.randint(len(samples), (SIZE,)))
        step(loss, rows)


def descend(model, opt, loss):
    """Takes a step without backward(), which the run would count."""
    tensors = list(model.parameters())
    for tensor, gradient in zip(tensors, torch.autograd.grad(loss, tensors)):
        tensor.grad = gradient
    opt.step()


def by_formula(first, shares, steps, overlap, epoch):
    models = [copy.deepcopy(first) for _ in shares]
    opts = list(map(make_optimizer, models))
    for begin in range(0, EPOCHS * BATCHES, epoch):
        pushed, counts = None, [0] * len(models)
        for n in range(1, epoch + 1):
            for i, (model, opt) in enumerate(zip(models, opts)):
                rows = shares[i][begin + n - 1]
                descend(model, opt, compute_loss(model, rows))
                counts[i] += len(rows)
            if pushed and (n % steps == overlap or n == epoch):
                take_late_mean(models, *pushed)
                pushed = None
            if n % steps == 0 and overlap and n < epoch:
                pushed = copy.deepcopy(models), counts
            elif n % steps == 0 or n == epoch:
                take_mean(models, counts)
            else:
                continue
            counts = [0] * len(models)
    return models[0]


def take_mean(models, counts):
    for tensors in zip(*(model.state_dict().values() for model in models)):
        if tensors[0].is_floating_point():
            mean = sum(n * x for n, x in zip(counts, tensors)) / sum(counts)
            for x in tensors:
                x.copy_(mean)


@torch.no_grad()
def take_late_mean(models, pushed, counts):
    """Running statistics stay those of the worker."""
    means = copy.deepcopy(pushed)
    take_mean(means, counts)
    for three in zip(models, pushed, means):
        for own, then, mean in zip(*(x.parameters() for x in three)):
            own += mean - then


def gather(value):
    """The values of all workers, as a sum of dictionaries with one key."""
    found = ebsp.sum({os.environ["EBSP_RANK"]: torch.tensor(value).float()})
    return list(found.values())


def main(loop, steps, tolerance=1e-5):
    model = nn.Sequential(nn.BatchNorm1d(6, affine=False), network(400))
    model.register_buffer("mask", torch.tensor([0, -torch.inf]))
    first, opt, own = copy.deepcopy(model), make_optimizer(model), []

    def step(loss, rows):
        opt.zero_grad()
        loss.backward()
        opt.step()
        own.append(rows.tolist() + [-1] * (SIZE - len(rows)))

    globals()[loop](model, opt, step)
    vector = nn.utils.parameters_to_vector(model.parameters()).tolist()
    for a, b in itertools.combinations(gather(vector), 2):
        assert a.equal(b), "the workers' models differ"
    assert model.mask.tolist() == [0, -torch.inf]
    everything = list(range(len(samples)))
    steps, overlap = map(int, f"{steps}+0".split("+")[:2])
    if steps == 0:
        assert (compute_loss(model, everything)
                < compute_loss(first, everything) / 4)
        return
    shares = [[[int(i) for i in rows if i >= 0] for rows in batches]
              for batches in gather(own)]
    expected = by_formula(first, shares, steps, overlap,
                          EPOCHS * BATCHES if loop == "ahead" else BATCHES)
    worst = max((a - b).nan_to_num().abs().max().item() for a, b in zip(
        model.state_dict().values(), expected.state_dict().values()))
    print(f"largest difference {worst:.2g}")
    assert worst < float(tolerance), worst


if __name__ == "__main__":
    torch.manual_seed(3)
    samples = data(SIZE * BATCHES)
    main(*sys.argv[1:])
    passed()
