# SPDX-License-Identifier: Apache-2.0
"""Trains a case alone and then in lockstep, and compares the two models.

A case is an ordinary script as a function of `ebsp`, and returns what must be
equal. The first call gets functions that do nothing, as outside of a run.
"""
import contextlib
import copy
import itertools
import os
import sys
from types import SimpleNamespace

import torch
from torch import nn
from torch.nn import functional as F
from torch.optim import lr_scheduler
from torch.utils import checkpoint
from torch.utils.data import DataLoader, IterableDataset, TensorDataset

import ebsp.torch
from common import passed

DEVICE = os.environ.get("EBSP_TEST_DEVICE", "cpu")
RANK = ebsp.torch.rank()
ALONE = SimpleNamespace(
    join=lambda model, opt, loader=None, **options: loader,
    no_sync=contextlib.nullcontext, weigh=lambda n: None, sum=lambda x: x,
    mean=lambda x: x, share=lambda rows: rows, step=lambda: None)


def data(n=66):
    x = torch.randn(n, 6)
    return TensorDataset(x, x[:, :2].sin() + x[:, 2:4])


def network(width=8):
    return nn.Sequential(nn.Linear(6, width), nn.Tanh(), nn.Linear(width, 2))


def optimizers(ebsp):
    """The last mini-batch has fewer samples than there are workers."""
    # One layer is so large that its gradient leaves during the backward pass.
    model = nn.Sequential(nn.Linear(6, 400), nn.Tanh(), nn.Linear(400, 700),
                          nn.Linear(700, 2)).to(DEVICE)
    first = torch.optim.Adadelta(model[0].parameters())
    second = torch.optim.SGD(model[2:].parameters(), 0.002, momentum=0.9)
    loader = DataLoader(data(65), 16, shuffle=True, num_workers=1)
    loader = ebsp.join(model, [first, second], loader)
    cosine = lr_scheduler.CosineAnnealingLR(second, 4 * len(loader))
    plateau = lr_scheduler.ReduceLROnPlateau(first, patience=0, threshold=0.5)
    average, losses = copy.deepcopy(model), []
    for epoch in range(4):
        total = n = 0
        for i, (x, y) in enumerate(loader):
            loss = F.mse_loss(model(x.to(DEVICE)), y.to(DEVICE))
            is_last = i % 3 == 2 or i + 1 == len(loader)
            with contextlib.nullcontext() if is_last or epoch % 2 else (
                    ebsp.no_sync()):
                loss.backward()
            if is_last:
                nn.utils.clip_grad_norm_(model.parameters(), 1)
                for opt in first, second:
                    opt.step()
                    opt.zero_grad(set_to_none=epoch > 1)
                cosine.step()
                for a, p in zip(average.parameters(), model.parameters()):
                    a.data.lerp_(p.data, 0.1)
            if i < 4:
                total, n = total + loss.item() * len(x), n + len(x)
        total, n = ebsp.sum([total, n])
        losses.append(total / n)
        plateau.step(losses[-1])
    return [*model.parameters(), *average.parameters(), torch.tensor(losses)]


def gan(ebsp):
    maker, judge = network(), nn.Sequential(nn.Linear(2, 5), nn.Tanh(),
                                            nn.Linear(5, 1))
    opts = [torch.optim.Adam(m.parameters(), 0.01, eps=1e-3)
            for m in (maker, judge)]
    loader = ebsp.join([maker, judge], opts, DataLoader(data(), 16, True))
    next(iter(loader))  # a peek
    for epoch in range(3):
        for noise, real in loader:
            judge.zero_grad()
            F.softplus(-judge(real.requires_grad_())).mean().backward()
            slope, = torch.autograd.grad(judge(real).sum(), real,
                                         create_graph=True)
            fake = maker(noise)
            (F.softplus(judge(fake.detach())).mean()
             + slope.square().sum(1).mean()).backward()
            opts[1].step()
            maker.zero_grad()
            F.softplus(-judge(fake)).mean().backward()
            opts[0].step()
    return [*maker.parameters(), *judge.parameters()]


def tokens(ebsp):
    """Padding, and parameters that are sparse, frozen, tied, unused or inside
    reentrant checkpoints."""
    model = nn.ModuleDict({
        "table": nn.Embedding(30, 8, sparse=True), "frozen": nn.Linear(8, 8),
        "twice": nn.Linear(8, 8), "rare": nn.Linear(8, 8),
        "unused": nn.Linear(2, 2), "head": nn.Linear(8, 30)})
    model.frozen.requires_grad_(False)
    dense = [p for name, p in model.named_parameters() if "table" not in name]
    opts = [torch.optim.SparseAdam(list(model.table.parameters()), eps=1e-3),
            torch.optim.SGD(dense, 0.1, weight_decay=0.1)]
    x = torch.randint(30, (50, 7))
    y = x.roll(1, 1).masked_fill(torch.rand(50, 7) < 0.5, -100)
    loader = ebsp.join(model, opts, DataLoader(TensorDataset(x, y), 12, True))
    for epoch in range(3):
        for i, (x, y) in enumerate(loader):
            h = model.frozen(model.table(x))
            for _ in range(2):
                h = checkpoint.checkpoint(model.twice, h, use_reentrant=True)
            h = model.rare(h) if i == 2 else h
            ebsp.weigh((y >= 0).sum())
            with contextlib.nullcontext() if i % 2 == 0 else ebsp.no_sync():
                F.cross_entropy(model.head(h).transpose(1, 2), y).backward()
            for opt in opts * (i % 2 == 0):
                opt.step()
                opt.zero_grad(set_to_none=True)
    return list(model.parameters())


def ahead(ebsp):
    """A summed loss in a loop that reads ahead."""
    def prefetch(batches):
        rest = iter(batches)
        batch = next(rest)
        for following in rest:
            yield batch
            batch = following
        yield batch

    model = network()
    opt = torch.optim.SGD(model.parameters(), 0.01)
    loader = ebsp.join(model, opt, DataLoader(data(), 16, True),
                       reduction="sum")
    for epoch in range(4):
        for x, y in prefetch(loader):
            opt.zero_grad()
            F.mse_loss(model(x), y, reduction="sum").backward()
            opt.step()
    return list(model.parameters())


def unloaded(ebsp):
    """The next mini-batch is drawn between forward and backward."""
    def get_batch():
        return samples[ebsp.share(torch.randint(66, (16,)))]

    model, samples = network(), data()
    opt = torch.optim.AdamW(model.parameters(), 0.01, eps=1e-3)
    ebsp.join(model, opt)
    x, y = get_batch()
    for step in range(15):
        loss = F.mse_loss(model(x), y)
        x, y = get_batch()
        loss.backward()
        opt.step()
        opt.zero_grad()
    return list(model.parameters())


def stream(ebsp):
    """Generated data, and parameters that the script moves itself."""
    class Generated(IterableDataset):
        def __iter__(self):
            for _ in range(50):
                x = torch.randn(6)
                yield {"x": x, "y": x[:2].cos(), "text": "a sample"}

    model, losses = network(), []
    loader = ebsp.join(model, None, DataLoader(Generated(), 16))
    for epoch in range(3):
        for batch in loader:
            assert len(batch["text"]) == len(batch["x"])
            loss = F.mse_loss(model(batch["x"]), batch["y"])
            loss.backward()
            for p in model.parameters():
                p.data -= 0.1 * p.grad
                p.grad = None
            losses.append(ebsp.mean(loss.detach()))
    return [*model.parameters(), *losses]


def endless(ebsp):
    """A sampler without end, and an optimizer with a closure."""
    def sample():
        while True:
            yield torch.randint(66, (16,)).tolist()

    model = network().double()
    opt = torch.optim.LBFGS(model.parameters(), 0.1, max_iter=2)
    loader = ebsp.join(model, opt, DataLoader(data(), batch_sampler=sample()))
    for _, (x, y) in zip(range(4), loader):
        def closure():
            opt.zero_grad()
            loss = F.mse_loss(model(x.double()), y.double())
            loss.backward()
            return loss

        opt.step(closure)
    return list(model.parameters())


def statistics(ebsp):
    """The running mean of the inputs is that of the whole mini-batches."""
    model = nn.Sequential(nn.BatchNorm1d(6), network())
    model[1].bfloat16()
    opt = torch.optim.SGD(model.parameters(), 0.01)
    loader = ebsp.join(model, opt, DataLoader(data(67), 16, True))
    for epoch in range(2):
        for x, y in loader:
            opt.zero_grad()
            F.mse_loss(model[1](model[0](x).bfloat16()).float(), y).backward()
            opt.step()
    return [model[0].running_mean, model[0].num_batches_tracked]


def scaled(ebsp):
    """A scaled loss that overflows in one share; a stand-in that is NaN."""
    model, samples, scale = network(), data(65), 2.0 ** 124
    samples.tensors[1][7] *= 1000
    opt = torch.optim.SGD(model.parameters(), 0.001)
    schedule = lr_scheduler.StepLR(opt, 3, 0.9)
    loader = ebsp.join(model, opt, DataLoader(samples, 16), epochs=3,
                       schedule=schedule)
    for epoch in range(3):
        for x, y in loader:
            counts = ebsp.sum({RANK: len(x)})
            y = y if RANK in counts else y * torch.nan
            opt.zero_grad()
            (scale * F.mse_loss(model(x), y)).backward()
            if not all(p.grad.isfinite().all() for p in model.parameters()):
                scale /= 2 ** 20
                continue
            for p in model.parameters():
                p.grad /= scale
            opt.step()
            schedule.step()
    assert scale == 2.0 ** 104
    return list(model.parameters())


def stopped(ebsp):
    """A compiled model, a new optimizer in mid-run, and an evaluation in all
    workers that ends the training."""
    model = torch.compile(network(), backend="aot_eager")
    opt = torch.optim.SGD(model.parameters(), 0.05)
    loader = ebsp.join(model, opt, DataLoader(data(), 16, True))
    test, losses = data().tensors, []
    while len(losses) < 3 or losses[-1] > 0.8 * losses[0]:
        if len(losses) == 1:
            opt = torch.optim.Adam(model.parameters(), 0.01, eps=1e-3)
        for x, y in loader:
            opt.zero_grad()
            F.mse_loss(model(x), y).backward()
            opt.step()
        with torch.no_grad():
            losses.append(F.mse_loss(model(test[0]), test[1]))
    return [*model.parameters(), *losses]


def stored(ebsp):
    """The loop repeats the mini-batches of the first epoch."""
    model = network()
    opt = torch.optim.SGD(model.parameters(), 0.1)
    loader = ebsp.join(model, opt, DataLoader(data(), 16, True))
    for x, y in itertools.islice(itertools.cycle(loader), 17):
        opt.zero_grad()
        F.mse_loss(model(x), y).backward()
        opt.step()
    return list(model.parameters())


def curved(ebsp):
    """The gradients keep their graph, as for an optimizer of second order."""
    model = network(700)
    opt = torch.optim.SGD(model.parameters(), 0.001)
    for x, y in ebsp.join(model, opt, DataLoader(data(), 16)):
        opt.zero_grad(set_to_none=True)
        F.mse_loss(model(x), y).backward(create_graph=True)
        torch.autograd.grad(sum(p.grad.sum() for p in model.parameters()),
                            list(model.parameters()))
        opt.step()
    return list(model.parameters())


def train(case, ebsp):
    torch.manual_seed(3)
    return [x.detach().clone() for x in globals()[case](ebsp)]


if __name__ == "__main__":
    alone = train(sys.argv[1], ALONE)
    shared = train(sys.argv[1], ebsp.torch)
    worst = max((a - b).abs().max().item() for a, b in zip(alone, shared))
    print(f"largest difference {worst:.2g}")
    assert len(alone) == len(shared) and worst < 1e-5, worst
    passed()
