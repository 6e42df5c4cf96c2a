# SPDX-License-Identifier: Apache-2.0
"""Loops whose script has no line for the run.

    own_loops.py FOLDER CASE...

Each case is a training, which leaves its results as numbers in FOLDER/CASE.
It also prints how many samples this process has loaded and computed.
"""
import copy
import itertools
import os
import sys
from functools import partial
from pathlib import Path

import torch
from torch import nn
from torch.nn import functional as F
from torch.optim.optimizer import register_optimizer_step_post_hook
from torch.utils.data import DataLoader, Dataset, IterableDataset

EPOCHS = int(os.getenv("EPOCHS", "3"))
torch.manual_seed(0)
X, Y = torch.randn(62, 4), torch.randint(3, (62,))
# The samples that were loaded, computed, and computed in pairs. A count that
# ebsp can see would keep it from splitting a call.
counts = bytearray(24)
n_samples = memoryview(counts).cast("q")


class Samples(Dataset):
    def __len__(self):
        return len(X)

    def __getitem__(self, i):
        n_samples[0] += 1
        return X[i], Y[i]


class Unforked(Samples):
    """No other process can load it, so none can test it for a past."""

    def __getitem__(self, i):
        assert not torch.utils.data.get_worker_info()
        return super().__getitem__(i)


class Stream(IterableDataset):
    def __iter__(self):
        return zip(X, Y)


class Network(nn.Sequential):
    def forward(self, x):
        n_samples[1] += len(x) * torch.is_grad_enabled()
        n_samples[2] += 2 * (len(x) == 2) * torch.is_grad_enabled()
        return super().forward(x)


def make(norm=nn.Identity):
    model = Network(nn.Linear(4, 8), norm(8), nn.Tanh(), nn.Linear(8, 3))
    return model, torch.optim.SGD(model.parameters(), 0.1, 0.5,
                                  weight_decay=0.01)


def load(size=2, **options):
    return DataLoader(Samples(), size, shuffle=True, **options)


def train(loader, n=4, loss=F.cross_entropy, norm=nn.Identity,
          wrap=lambda model: model):
    """Accumulates `n` mini-batches, also beyond the end of an epoch."""
    model, opt = make(norm)
    model, seen = wrap(model), 0
    for _ in range(EPOCHS):
        for x, y in loader:
            (loss(model(x), y) / n).backward()
            if (seen := seen + 1) % n == 0:
                nn.utils.clip_grad_norm_(model.parameters(), 0.5)
                opt.step()
                opt.zero_grad()
    return model.parameters()


def coupled_loss(scores, y):
    return F.cross_entropy(scores - scores.mean(0), y)


# ---- loops that accumulate ----

def accumulating():
    """A worker loads the pair that ends an epoch even if it skips that pass.
    These loads are taken off the count."""
    parameters = train(load(4), loss=coupled_loss, norm=nn.BatchNorm1d)
    n_samples[0] -= 2 * EPOCHS - n_samples[2]
    return parameters


def normalized():
    """Its result has the running statistics of each kind."""
    def make_norms(n):
        return nn.Sequential(
            nn.BatchNorm1d(n), nn.BatchNorm1d(n, momentum=None),
            nn.Unflatten(1, (2, 4)),
            nn.InstanceNorm1d(2, track_running_stats=True), nn.Flatten())

    models = []
    parameters = train(load(4), 5, norm=make_norms,
                       wrap=lambda x: models.append(x) or x)
    return [*parameters, *models[0].buffers()]


def lengths():
    """No two mini-batches have the same shape."""
    class Halving(Network):
        def forward(self, x):
            return super().forward(x)[:, ::2].flatten(0, 1)

    model = Halving(nn.Linear(4, 3))
    opt = torch.optim.SGD(model.parameters(), 0.1)
    for i, n in enumerate([1, 62, *(2 + torch.randperm(60)).tolist()]):
        F.cross_entropy(model(X[None, :n]), Y[:n:2]).backward()
        if i % 4 == 3:
            opt.step()
            opt.zero_grad()
    return model.parameters()


def buckets():
    """Its mini-batches have two shapes, and the second comes only later."""
    sizes = [2] * 8 + [2, 3] * 9
    return train([*zip(X[:61].split(sizes), Y[:61].split(sizes))] * 3)


def processes():
    return train(load(num_workers=1, persistent_workers=True))


def stream():
    return train(DataLoader(Stream(), 2))


def ready():
    batches = [*zip(X.split([1, 2, 3] * 10 + [2]),
                    Y.split([1, 2, 3] * 10 + [2]))]
    return train(DataLoader(batches, shuffle=True, collate_fn=lambda x: x[0]))


def stored():
    return train(itertools.islice(itertools.cycle(load()), 80))


def ahead(size=2, n=4):
    class Prefetcher:
        def __iter__(self):
            batches = iter(loader)
            last = next(batches)
            for batch in batches:
                yield last
                last = batch
            yield last

    loader = load(size)
    return train(Prefetcher(), n)


def zipped():
    return train(((x + other, y) for (x, y), (other, _)
                  in zip(load(), load())))


def changing():
    """The count rises and falls, and the rate changes with each mini-batch."""
    model, opt = make()
    loader, seen = load(), 0
    batches = (x for _ in range(3) for x in loader)
    for n in 1, 1, 2, 3, 5, 8, 8, 2, 1, 1, 6, 6, 13, 4, 4:
        for i, (x, y) in enumerate(itertools.islice(batches, n)):
            if i == 0:
                opt.zero_grad(set_to_none=False)
            opt.param_groups[0]["lr"] = 0.05 - 0.0005 * (seen := seen + 1)
            F.cross_entropy(model(x), y).backward()
        opt.step()
    return model.parameters()


def no_loader():
    """Its evaluation has gradients enabled, and it logs its losses."""
    model, opt = make()
    logged = []
    for step in range(6 * EPOCHS):
        for _ in range(5):
            rows = torch.randint(len(X), (3,))
            logged.append(F.cross_entropy(model(X[rows]), Y[rows]))
            logged[-1].backward()
        opt.step()
        model.zero_grad()
        if step % 4 == 3:
            logged.append(F.cross_entropy(model(X[:3]), Y[:3]))
    return [*model.parameters(), *logged[-12:]]


def two_phases():
    """Other lines make the passes of the second phase."""
    def fit():
        for i in range(24):
            F.cross_entropy(model(X[i:i + 2]), Y[i:i + 2]).backward()
            if i % 4 == 3:
                opt.step()
                opt.zero_grad()

    model, opt = make()
    fit()
    counts[:] = bytes(len(counts))
    fit()
    return model.parameters()


def inner_backward():
    class Step(nn.Module):
        def forward(self, x, y):
            F.cross_entropy(model(x), y).backward()

    (model, opt), step = make(), Step()
    for i, batch in enumerate(load()):
        step(*batch)
        if i % 4 == 3:
            opt.step()
            opt.zero_grad()
    return model.parameters()


def clipped_early():
    """It changes the gradients by hand after each pass. Some of its steps go
    on beyond the end of an epoch."""
    model, opt = make()
    epochs = itertools.repeat(load(), EPOCHS)
    for i, (x, y) in enumerate(itertools.chain.from_iterable(epochs)):
        F.cross_entropy(model(x), y).backward()
        for parameter in model.parameters():
            parameter.grad.clamp_(-0.2, 0.2)
        if i % 4 == 3:
            opt.step()
            opt.zero_grad()
    return model.parameters()


def two_optimizers():
    (first, first_opt), (second, second_opt) = make(), make()
    for i, (x, y) in enumerate(load()):
        scores = first(x)
        F.mse_loss(second(x), scores.detach()).backward()
        F.cross_entropy(scores + second(x).detach(), y).backward()
        if i % 4 == 3:
            for opt in first_opt, second_opt:
                opt.step()
                opt.zero_grad()
    return [*first.parameters(), *second.parameters()]


def scaled():
    """It has a gradient scaler and an activation checkpoint."""
    from torch.utils.checkpoint import checkpoint
    model, opt = make()
    scaler, *_unused = (torch.amp.GradScaler("cpu", scale, growth_interval=2)
                        for scale in (1024, 2, 4, 8))
    for i, (x, y) in enumerate(load()):
        scores = checkpoint(model, x.requires_grad_(), use_reentrant=True)
        scaler.scale(F.cross_entropy(scores, y)).backward()
        if i % 4 == 3:
            scaler.unscale_(opt)
            nn.utils.clip_grad_norm_(model.parameters(), 1)
            scaler.step(opt)
            scaler.update()
            opt.zero_grad()
    return model.parameters()


def autocast():
    """It saves and loads its model. The gradients are whole numbers, so
    bfloat16 rounds them alike in any order."""
    model, path = Network(nn.Linear(4, 1)), Path(sys.argv[1] + ".pt")
    opt = torch.optim.AdamW(model.parameters(), 0.1, foreach=True)
    for i, (x, y) in enumerate(load()):
        with torch.autocast("cpu", torch.bfloat16):
            loss = (model(x.round()).flatten() * y).sum()
        loss.backward()
        if i % 4 == 3:
            opt.step()
            opt.zero_grad()
    torch.save(model.state_dict(), path)
    return torch.load(path).values()


def evaluated():
    class Loader:
        def __iter__(self):
            yield from loader
            with torch.no_grad():
                models[0](X)

    loader, models = load(4), []
    return train(Loader(), wrap=lambda x: models.append(x) or x)


def inferred():
    """It evaluates in the middle of a step, as ultralytics does."""
    class Loader:
        def __iter__(self):
            yield from itertools.islice(loader, 21)
            with torch.inference_mode():
                models[0].eval()(X)
            models[0].train()

    loader, models = itertools.cycle(load()), []
    return train(Loader(), 10, wrap=lambda x: models.append(x) or x)


def compiled():
    return train(load(), wrap=partial(torch.compile, backend="aot_eager"))


def counted(size=2, n=4):
    """It counts its steps, and has a schedule, a mean and checkpoints."""
    model, opt = make()
    mean, loader, seen = copy.deepcopy(model), load(size), 0
    schedule = torch.optim.lr_scheduler.OneCycleLR(opt, 0.2, 21)
    scaler = torch.amp.GradScaler("cpu", growth_interval=6)
    while seen < 20 * n:
        for x, y in loader:
            scaler.scale(F.cross_entropy(model(x), y) / n).backward()
            if (seen := seen + 1) % n:
                continue
            scaler.step(opt)
            scaler.update()
            opt.zero_grad()
            schedule.step()
            for old, new in zip(mean.parameters(), model.parameters()):
                old.data.lerp_(new.data, 0.1)
            if seen % (5 * n) == 0:
                save(f"step-{seen // n}", model.parameters())
            if seen == 20 * n:
                break
    return [*model.parameters(), *mean.parameters()]


def prepared(size=2, n=4):
    from accelerate import Accelerator
    own = Accelerator(gradient_accumulation_steps=n, cpu=True)
    model, opt, loader = own.prepare(*make(), load(size))
    for _ in range(EPOCHS):
        for x, y in loader:
            with own.accumulate(model):
                loss = F.cross_entropy(model(x), y)
                own.gather(loss.repeat(size)).mean().item()
                own.backward(loss)
                opt.step()
                opt.zero_grad()
    return model.parameters()


# ---- loops that begin to accumulate later ----

def late():
    """It begins to accumulate after its calls were split."""
    model, opt = make()
    loader = load(4)
    for i, (x, y) in enumerate(x for _ in range(EPOCHS) for x in loader):
        F.cross_entropy(model(x), y).backward()
        if i < 8 or i % 4 == 3:
            opt.step()
            opt.zero_grad()
    return model.parameters()


def mosaic():
    """Its data set mixes each sample with a random one that it has loaded."""
    class Mixed(Unforked):
        def __getitem__(self, i):
            x, y = super().__getitem__(i)
            loaded.append(x)
            return x + loaded[torch.randint(len(loaded), ())], y

    loaded = []
    model, opt = make()
    for i, (x, y) in enumerate(DataLoader(Mixed(), 4, shuffle=True)):
        F.cross_entropy(model(x), y, reduction="sum").backward()
        if i < 4 or i % 4 == 3:
            opt.step()
            opt.zero_grad()
    return model.parameters()


# ---- loops that a skipped pass misleads ----

def own_tokens():
    model, opt = make()
    total, logged = 0, []
    for i, (x, y) in enumerate(x for _ in range(EPOCHS) for x in load()):
        total += x.abs().sum()
        F.cross_entropy(model(x), y).backward()
        if i % 4 == 3:
            for parameter in model.parameters():
                parameter.grad /= total
            opt.step()
            opt.zero_grad()
            logged.append(total)
            total = 0
    return [*model.parameters(), *logged]


def positioned():
    """Its data set ignores the numbers of the samples."""
    class Next(Unforked):
        def __getitem__(self, _):
            return super().__getitem__(next(position))

    position = itertools.cycle(range(len(X)))
    return train(DataLoader(Next(), 2))


def carried():
    def loss(scores, y):
        nonlocal before
        result = F.cross_entropy(scores + before, y)
        before = scores.detach()
        return result

    before = 0
    return train(load(), loss=loss)


def remembering():
    """Only from its twelfth mini-batch on does it use an earlier output."""
    def loss(scores, y):
        history.append(scores.detach())
        return F.cross_entropy(scores + sum(history[-4:-1]) * (
            len(history) > 11), y)

    history = []
    return train(load(), loss=loss)


# ---- loops whose training changes a buffer ----

def change(update, start):
    """A layer adds its buffer to its input, after `update` has changed it."""
    class Layer(nn.Module):
        def __init__(self, _):
            super().__init__()
            self.register_buffer("kept", start)

        def forward(self, x):
            update(self, x.detach())
            return x + self.kept.float().mean(0).sin()

    return train(load(), norm=Layer)


def codebook():
    return change(lambda m, x: m.kept.data.lerp_(x.mean(0), 0.1),
                  torch.zeros(3, 8))


def counter():
    return change(lambda m, x: m.kept.add_(1), torch.tensor([0]))


def queue():
    def append(layer, x):
        layer.kept = torch.cat([layer.kept, x])[-20:]

    return change(append, torch.zeros(1, 8))


def spectral():
    normalize = nn.utils.parametrizations.spectral_norm
    return train(load(), norm=lambda n: normalize(nn.Linear(n, n)))


def constant():
    return change(lambda m, x: None, torch.ones(1, 8))


def warmed_up():
    """Its counter begins after the fifth step."""
    def update(layer, x):
        if steps[0] > 4:
            layer.kept += 1

    def count(*_):
        steps[0] += 1

    steps = memoryview(bytearray(1))
    with register_optimizer_step_post_hook(count):
        return change(update, torch.tensor([0]))


def scored():
    """The model counts its right answers in attributes."""
    class Scoring(Network):
        def forward(self, x, y):
            scores = super().forward(x)
            self.n_right += (scores.argmax(1) == y).sum()
            self.n_seen += len(y)
            return F.cross_entropy(scores, y)

    model = Scoring(nn.Linear(4, 3))
    model.n_right, model.n_seen = torch.tensor(0), 0
    opt = torch.optim.SGD(model.parameters(), 0.1)
    for i, batch in enumerate(x for _ in range(EPOCHS) for x in load(4)):
        model(*batch).backward()
        if i % 4 == 3:
            opt.step()
            opt.zero_grad()
    return [*model.parameters(), model.n_right, torch.tensor(model.n_seen)]


# ---- a loop that cannot join ----

def own_gradients():
    model, opt = make()
    for x, y in load():
        model[0].weight.grad, = torch.autograd.grad(
            F.cross_entropy(model(x), y), model[0].weight)
        opt.step()
    return model.parameters()


def save(name, tensors):
    Path(sys.argv[1]).mkdir(exist_ok=True)
    Path(sys.argv[1], name).write_text("".join(
        f"{x}\n" for tensor in tensors for x in tensor.flatten().tolist()))


def run(cases):
    for case in sys.argv[2:]:
        torch.manual_seed(1)
        counts[:] = bytes(len(counts))
        save(case, cases[case]())
        print(case, "loaded", n_samples[0], "computed", n_samples[1])


if __name__ == "__main__":
    run(globals())
