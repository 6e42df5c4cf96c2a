# SPDX-License-Identifier: Apache-2.0
"""k workers with mini-batches of B against one process with k * B."""
import argparse
import copy
import warnings

import torch
from torch import nn, optim
from torch.nn.utils import parameters_to_vector
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp
from common import passed
from ebsp._dealt.torch import replica
from ebsp._device.memory import Staged

# 13 mini-batches and a short one: 3 workers do not fill the last round.
EPOCHS, SAMPLES, BATCH = 3, 107, 8

parser = argparse.ArgumentParser()
parser.add_argument("optimizer", choices=["SGD", "Adam", "AdamW"])
parser.add_argument("--loader", choices=["prefetching", "persistent"])
parser.add_argument("--schedule", choices=["before", "after", "per-step"])
parser.add_argument("--device", default="cpu")
parser.add_argument("--own", action="store_true", help="push movements")
parser.add_argument("--staged", action="store_true", help="copy as for a GPU")
options = parser.parse_args()


class Odd(nn.Module):
    """Has every kind of tensor that needs care."""

    def __init__(self):
        super().__init__()
        self.first, self.tied, self.frozen, self.late, self.unused = (
            nn.Linear(6, 6) for _ in range(5))
        self.tied.weight = self.first.weight
        self.frozen.requires_grad_(False)
        self.scalar = nn.Parameter(torch.tensor(0.5))
        self.five = nn.Parameter(torch.randn(1, 2, 1, 3, 1))
        self.strided = nn.Parameter(torch.randn(6, 6).t() / 3)
        self.wide = nn.Parameter(torch.randn(6).double())
        self.empty = nn.Parameter(torch.zeros(0, 3))
        self.register_buffer("mask", torch.tensor([0] * 5 + [-torch.inf]))

    def forward(self, x, epoch):
        x = self.frozen(self.tied(self.first(x).tanh())) @ self.strided
        x = self.late(x) if epoch > 0 else x
        x = x * self.scalar * self.wide.float() + self.five.flatten()
        return x + (x + self.mask).softmax(1)


class ByEpoch:
    """Shuffles alike for every size of mini-batch."""

    def set_epoch(self, epoch):
        self.order = torch.randperm(
            SAMPLES, generator=torch.Generator().manual_seed(epoch))

    def __iter__(self):
        return iter(self.order.tolist())

    def __len__(self):
        return SAMPLES


class Unpinned(Staged):
    """As where CUDA refuses to pin shared memory."""

    def _find_route(self, address, flags):
        shared, _ = super()._find_route(address, flags)
        return shared, torch.empty_like(shared)


def make_optimizer(model):
    parameters = list(model.parameters())
    groups = [{"params": parameters[::2], "weight_decay": 0.1},
              {"params": parameters[1::2], "lr": 0.03}]
    more = ({"momentum": 0.9, "nesterov": True} if options.optimizer == "SGD"
            else {"betas": (0.8, 0.99), "eps": 1e-6})
    return getattr(optim, options.optimizer)(groups, lr=0.01, **more)


def train(model, loader, join):
    opt = make_optimizer(model)
    per_epoch = per_step = None
    if options.schedule == "before":
        per_epoch = optim.lr_scheduler.StepLR(opt, 1, 0.5)
    if options.schedule == "per-step":
        per_step = optim.lr_scheduler.OneCycleLR(opt, 0.05,
                                                 EPOCHS * len(loader))
    if join:
        loader = ebsp.join(torch.compile(model, backend="eager"),
                           None if options.own else opt, loader, EPOCHS,
                           per_step)
    if options.schedule == "after":
        per_epoch = optim.lr_scheduler.StepLR(opt, 1, 0.5)
    for epoch in range(EPOCHS):
        if not join:
            loader.sampler.set_epoch(epoch)
        for x, y in loader:
            opt.zero_grad(set_to_none=True)
            guess = model(x.to(options.device), epoch)
            (guess.cpu() - y).square().mean().backward()
            opt.step()
            if join and options.own:
                ebsp.step()
            if per_step:
                per_step.step()
                assert "step" not in per_step.state_dict()
        if per_epoch:
            per_epoch.step()


def flatten(model):
    return parameters_to_vector(p.contiguous() for p in model.parameters())


def main():
    warnings.simplefilter("error", UserWarning)
    if options.staged:
        replica.memory_for = Unpinned if ebsp.rank() else Staged
    torch.manual_seed(0)
    data = TensorDataset(torch.randn(SAMPLES, 6), torch.randn(SAMPLES, 6) + 1)
    model = Odd().to(options.device)
    start, alone = flatten(model), copy.deepcopy(model)
    model.scalar.data += ebsp.rank()  # the values of rank 0 count

    train(model, DataLoader(data, BATCH, sampler=ByEpoch(),
                            num_workers=1 if options.loader else 0,
                            persistent_workers=options.loader == "persistent"),
          join=True)
    train(alone, DataLoader(data, BATCH * ebsp.workers(), sampler=ByEpoch()),
          join=False)
    share = flatten(model).dist(flatten(alone)) / start.dist(flatten(alone))
    print(f"{share:.1e} of the way")
    assert share < 1e-5
    assert model.unused.weight.equal(alone.unused.weight)
    assert model.mask.equal(alone.mask)
    passed()


if __name__ == "__main__":
    main()
