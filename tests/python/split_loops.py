# SPDX-License-Identifier: Apache-2.0
"""Unchanged loops without gradient accumulation.

    split_loops.py FOLDER CASE...

See own_loops.py. The results include what the loops log.
"""
import dataclasses
import itertools
import logging
import os
import queue
import random
import signal
import threading
import time
import types

import numpy as np
import torch
from torch import nn
from torch.nn import functional as F
from torch.utils.checkpoint import checkpoint
from torch.utils.data import DataLoader, Dataset, IterableDataset, dataloader

import own_loops
from own_loops import EPOCHS, X, Y, Network, coupled_loss, load, make

# With the plain name of the variable the run would never change its lead.
RANK = int(os.getenv("EBSP_" + "RANK", "0"))
STEPS = [0]


def fit(model, loss=F.cross_entropy, batches=None, opt=None):
    """`loss` gets the model's output, or else the model, and the data."""
    opt = opt or torch.optim.SGD(model.parameters(), 0.05, 0.5)
    logged = []
    for x, y in epochs() if batches is None else batches:
        opt.zero_grad()
        value = (loss(model, x, y) if loss.__code__.co_varnames[0] == "model"
                 else loss(model(x), y))
        value.backward()
        opt.step()
        logged.append(value.detach())
    return [*model.state_dict().values(), *logged]


def epochs(loader=None):
    loader = load(8) if loader is None else loader
    return (x for _ in range(EPOCHS) for x in loader)


def layers(*middle):
    return Network(nn.Linear(4, 8), *middle, nn.Tanh(), nn.Linear(8, 3))


class Wrapper(nn.Module):
    """Its forward pass is a function of the model inside."""

    def __init__(self, forward, inner=None):
        super().__init__()
        self.inner, self.function = inner or layers(), forward

    def forward(self, *args):
        return self.function(self, *args)


# ---- the script sees whole mini-batches ----

def epoch_loss():
    """It validates, and logs a loss and an accuracy for each epoch."""
    model, opt = make(nn.BatchNorm1d)
    logged = []
    for _, trains in itertools.product(range(EPOCHS), (True, False)):
        model.train(trains)
        total = right = 0
        for x, y in load(12):
            with torch.set_grad_enabled(trains):
                loss = F.cross_entropy(scores := model(x), y)
            if trains:
                opt.zero_grad()
                loss.backward()
                opt.step()
            total += loss.item() * len(x)
            right += (scores.argmax(1) == y).sum()
        logged += [torch.tensor(total / len(X)), right]
    return [*model.state_dict().values(), *logged]


def masked_mean():
    return fit(layers(), lambda scores, y: (
        scores.square() * (y > 0)[:, None]).sum() / (y.sum() + 1))


def coupled():
    return fit(layers(), coupled_loss)


def own_random_state():
    class Noisy(Dataset):
        state = np.random.RandomState(0)

        def __len__(self):
            return len(X)

        def __getitem__(self, i):
            return X[i] + self.state.rand() + torch.rand(4), Y[i]

    return fit(layers(), batches=epochs(DataLoader(Noisy(), 8, True)))


def own_batches():
    order = np.random.default_rng(0)
    return fit(layers(), batches=((X[i], Y[i]) for i in order.integers(
        len(X), size=(8 * EPOCHS, 9))))


def mean_over_boxes():
    boxes = [X[i:i + 1 + i % 5] for i in range(56)]
    return fit(layers(), lambda scores, y: F.smooth_l1_loss(scores, y[:, 1:]),
               epochs(DataLoader(boxes, 4, True, collate_fn=lambda x: (
                   torch.cat(x), torch.cat(x)))))


def processes():
    return fit(layers(), batches=epochs(load(6, num_workers=1)))


def ahead():
    return own_loops.ahead(6, 1)


def counted():
    return own_loops.counted(8, 1)


def prepared():
    return own_loops.prepared(8, 1)


def side_loader():
    clips = iter(DataLoader(X.repeat(EPOCHS, 1) / 10))
    return fit(layers(), lambda model, x, y: F.cross_entropy(
        model(x + next(clips)), y))


class Tag:
    """Pickle can write it, but cannot read it back."""

    def __new__(cls, number):
        tag = super().__new__(cls)
        tag.number = number
        return tag


def batch_of_objects(n=1):
    def collate(samples):
        if len({x.shape for x, _ in samples}) > 1:
            logging.critical("BAD DATA")
        return torch.stack([x for x, _ in samples]), [y for _, y in samples]

    loader = DataLoader([*zip(X, map(Tag, Y))], 8, collate_fn=collate)
    return own_loops.train(loader, n, lambda scores, tags: F.cross_entropy(
        scores, torch.stack([x.number for x in tags])))


def objects_accumulated():
    return batch_of_objects(4)


def loader_lookalike():
    """fastai drives PyTorch's iterator with settings of its own."""
    class Ready(IterableDataset):
        def __iter__(self):
            return epochs(list(zip(X.split(8), Y.split(8))))

    settings = types.SimpleNamespace(
        **vars(DataLoader(Ready(), None)), _auto_collation=False,
        _index_sampler=iter(int, 1))
    return fit(layers(), batches=dataloader._SingleProcessDataLoaderIter(
        settings))


def data_init():
    def loss(model, x, y):
        if next(steps) < 10:
            model.offset.data.copy_(-x.mean(0))
        return F.cross_entropy(model(x + model.offset), y)

    model, steps = layers(), itertools.count()
    model.offset = nn.Parameter(torch.zeros(4))
    return fit(model, loss)


def closure(kind=torch.optim.SGD, **options):
    model = layers()
    opt = kind(model.parameters(), 0.05, **options)
    for x, y in epochs():
        def compute():
            opt.zero_grad()
            loss = F.cross_entropy(model(x), y)
            loss.backward()
            return loss

        opt.step(compute)
    return model.parameters()


def lbfgs():
    return closure(torch.optim.LBFGS, max_iter=2, history_size=1)


def own_optimizer():
    model = layers()
    speeds = {x: torch.zeros_like(x) for x in model.parameters()}
    for x, y in epochs():
        F.cross_entropy(model(x), y).backward()
        for weight, speed in speeds.items():
            weight.data -= 0.05 * speed.mul_(0.5).add_(weight.grad)
            weight.grad = None
    return model.parameters()


# ---- calls that fail their test, and leave their children to be split ----

def running_scale():
    def forward(self, x):
        self.n, self.total = self.n + len(x), self.total + x.sum(0)
        return self.inner(x - self.total / self.n)

    model = Wrapper(forward)
    model.n = model.total = 0
    return [*fit(model), torch.tensor(model.n)]


def centred():
    return fit(Wrapper(lambda self, x: self.inner(x - 0.01 * x.mean(0))))


def returns_loss():
    return fit(Wrapper(lambda self, x, y: F.cross_entropy(self.inner(x), y)),
               lambda model, x, y: model(x, y))


def padded_in_model():
    def forward(self, rows):
        batch = nn.utils.rnn.pad_sequence(rows, True)
        return self.inner(batch).mean(1)

    return fit(Wrapper(forward), lambda model, x, y: F.cross_entropy(
        model([X[:2 + i] + row for row, i in zip(x, y)]), y))


def noisy():
    return fit(Wrapper(lambda self, x: self.inner(x + torch.randn_like(x))))


def with_iterator():
    model = Wrapper(lambda self, x: self.inner(x + next(self.clips)))
    model.clips = itertools.cycle(X)
    return fit(model)


def hooked(warm_up=0):
    """The loss has a term of a hidden layer."""
    def loss(model, x, y):
        if next(steps) == warm_up:
            model.last.register_forward_hook(lambda _, x, y: hidden.extend(x))
        value = F.cross_entropy(model(x), y) + len(hidden)
        return value + hidden.pop().square().mean() if hidden else value

    model, hidden = Wrapper(lambda self, x: self.last(self.inner(x))), []
    model.last, steps = nn.Linear(3, 3), itertools.count()
    return fit(model, loss)


def hooked_later():
    return hooked(6)


def switched():
    """After a warm-up the script lets the model mix its rows."""
    def loss(model, x, y):
        model.mixes = next(steps) > 8
        return F.cross_entropy(model(x), y)

    steps = itertools.count()
    return fit(Wrapper(lambda self, x: self.inner(
        x - x.mean(0) * self.mixes)), loss)


def centred_later():
    """A global variable lets the model keep a mean of its rows in a buffer."""
    def forward(self, x):
        if STEPS[0] > 8:
            self.mean.data.lerp_(x.mean(0), 0.2)
        return self.inner(x - self.mean)

    def loss(model, x, y):
        STEPS[0] += 1
        return F.cross_entropy(model(x), y)

    model = Wrapper(forward)
    model.register_buffer("mean", torch.zeros(4))
    return fit(model, loss)


def conditioned():
    """A gradient reaches the call through an attribute."""
    def loss(model, x, y):
        model.shift = model.source.tanh()
        return F.cross_entropy(model(x), y) + model.shift.sum()

    model = Wrapper(lambda self, x: self.inner(x + self.shift))
    model.source = nn.Parameter(torch.ones(4))
    return fit(model, loss)


def inner_backward():
    def forward(self, x, y):
        F.cross_entropy(self.inner(x), y).backward()
        return x.sum(1)

    model = Wrapper(forward)
    opt = torch.optim.SGD(model.parameters(), 0.05)
    for x, y in epochs():
        opt.zero_grad()
        model(x, y)
        opt.step()
    return model.parameters()


def used_object():
    def forward(self, x):
        scores = self.inner(x)
        return scores, types.SimpleNamespace(size=scores.square())

    return fit(Wrapper(forward), lambda output, y: F.cross_entropy(
        output[0], y) + output[1].size.mean())


class Attach(torch.autograd.Function):
    @staticmethod
    def forward(context, output, loss):
        return output.clone()

    @staticmethod
    def backward(context, gradient):
        return gradient, torch.ones(())


def attached_loss():
    def forward(self, x):
        scores = self.inner(x)
        return Attach.apply(scores, 0.1 * scores.square().mean())

    return fit(Wrapper(forward))


def scheduled():
    """A number says in which calls the model mixes its rows."""
    steps = itertools.count(1)
    return fit(
        Wrapper(lambda self, x, i: self.inner(x - x.mean(0) * (i % 7 == 0))),
        lambda model, x, y: F.cross_entropy(model(x, next(steps)), y))


def mixes_by_chance():
    chance = random.Random(0)
    return fit(Wrapper(lambda self, x: self.inner(
        x - x.mean(0) * (chance.random() < 0.3))))


def renormed():
    """The vectors reach their limit only after some steps."""
    table = nn.Embedding(40, 4, max_norm=0.2)
    nn.init.normal_(table.weight, std=0.03)
    model = nn.Sequential(table, layers())
    return fit(model, batches=(((x[:, 0] * 30).long() % 40, y)
                               for x, y in epochs()),
               opt=torch.optim.SGD(model.parameters(), 1))


penalties = []


def beside_thread():
    def forward(self, x):
        penalties.append((scores := self.inner(x)).square().mean())
        return scores

    def prefetch():
        for batch in [*zip(X.split(8), Y.split(8))] * EPOCHS + [None]:
            ready.put(batch)

    def loss(scores, y):
        total = sum(penalties.pop() for _ in range(len(penalties)))
        return F.cross_entropy(scores, y) + total

    ready = queue.Queue(2)
    threading.Thread(target=prefetch, daemon=True).start()
    return fit(Wrapper(forward), loss, iter(ready.get, None))


# ---- calls with other forms ----

@dataclasses.dataclass
class Output:
    scores: torch.Tensor
    scale: torch.Tensor
    cache: object


def structured():
    """Its output has a tensor without rows, and an object that nobody uses."""
    model = Wrapper(lambda self, x: Output(
        self.inner(x["data"]), self.scale.exp(), types.SimpleNamespace(x=x)))
    model.scale = nn.Parameter(torch.zeros(()))

    def loss(model, x, y):
        output = model({"data": x})
        return F.cross_entropy(output.scores * output.scale, y)

    return fit(model, loss)


def sequence_first():
    """The positions and the mask have no rows, and the positions learn."""
    def forward(self, x, positions, mask):
        mixed = torch.einsum("st,tbc->sbc", mask, x + positions)
        return self.inner(mixed.transpose(0, 1)).transpose(0, 1)

    def loss(model, x, y):
        scores = model(x * torch.arange(8.0)[:, None, None] / 8,
                       model.positions * 2, torch.ones(8, 8).tril() / 8)
        return F.cross_entropy(scores.mean(0), y)

    model = Wrapper(forward)
    model.positions = nn.Parameter(torch.randn(8, 1, 4))
    return fit(model, loss, epochs(load(8, drop_last=True)))


def squeezed():
    return fit(Wrapper(lambda self, x: self.inner(x).squeeze().t().t()))


def normed():
    """These change the module alike in each part."""
    return fit(layers(nn.utils.spectral_norm(nn.Linear(8, 8))))


def tied():
    """The parameters also count outside of the calls, and in two of them."""
    return fit(layers(), lambda model, x, y: F.cross_entropy(
        model(F.pad(model(x), (0, 1))), y) + model[0].weight.square().mean())


# ---- what a training may have around its calls ----

def gan():
    """Both networks have BatchNorm, and the critic is frozen now and then."""
    maker = layers(nn.BatchNorm1d(8))
    critic = nn.Sequential(nn.Linear(3, 8), nn.BatchNorm1d(8), nn.Tanh(),
                           nn.Linear(8, 1))
    opts = [torch.optim.SGD(x.parameters(), 0.02) for x in (critic, maker)]
    for x, _ in epochs():
        real, fake = x[:, 1:].abs(), maker(x)
        critic.requires_grad_(True)
        opts[0].zero_grad()
        (critic(fake.detach()).square().mean()
         + (critic(real) - 1).square().mean()).backward()
        opts[0].step()
        critic.requires_grad_(False)
        opts[1].zero_grad()
        ((critic(fake) - 1).square().mean() + F.l1_loss(fake, real)).backward()
        opts[1].step()
    return [*maker.state_dict().values(), *critic.state_dict().values()]


def penalty():
    def loss(model, x, y):
        mixed = (x + x.flip(0)).requires_grad_()
        slope, = torch.autograd.grad(model(mixed).sum(), mixed,
                                     create_graph=True)
        return F.cross_entropy(model(x), y) + slope.square().mean()

    return fit(layers(), loss)


def weighed_by_gradient():
    """It differentiates by a parameter, which two calls in a row use."""
    def loss(model, x, y):
        value = F.cross_entropy(model(F.pad(model(x), (0, 1))), y)
        slope, = torch.autograd.grad(value, model[0].weight, retain_graph=True)
        return value * (1 + slope.norm()) + model(X).square().mean()

    return fit(layers(), loss)


def adversarial():
    """It reads the gradient of its input, after a pass that keeps its graph.
    """
    def loss(model, x, y):
        first = F.cross_entropy(model(x.requires_grad_()), y)
        first.backward(retain_graph=True, inputs=[x])
        return first + F.cross_entropy(model(x.detach() + 5 * x.grad), y)

    return fit(layers(), loss)


def attacked(n_passes=1, warm_up=0):
    """No loader shows that the passes of a step belong to one mini-batch."""
    model = layers()
    opt = torch.optim.SGD(model.parameters(), 0.05)
    for i, (x, y) in enumerate(epochs([*zip(X.split(8), Y.split(8))])):
        shift = torch.zeros_like(x)
        for _ in range(n_passes * (i >= warm_up)):
            F.cross_entropy(model(x + shift.requires_grad_()), y).backward()
            shift = shift.detach() + 5 * shift.grad
        opt.zero_grad()
        F.cross_entropy(model(x + shift), y).backward()
        opt.step()
    return model.parameters()


def attacked_often():
    return attacked(7)


def attacked_later():
    return attacked(warm_up=9)


def checkpoints(is_reentrant=False):
    """One lies inside of a call, and one around another."""
    def loss(model, x, y):
        around = checkpoint(model.other, x.requires_grad_(),
                            use_reentrant=is_reentrant)
        return F.cross_entropy(model(x) + around, y)

    model = Wrapper(lambda self, x: checkpoint(self.inner, x,
                                               use_reentrant=is_reentrant),
                    layers(nn.BatchNorm1d(8)))
    model.other = nn.Sequential(nn.Linear(4, 3), nn.BatchNorm1d(3))
    return fit(model, loss)


def reentrant():
    return checkpoints(True)


def autocast():
    """Its gradients are whole numbers, which bfloat16 adds up exactly."""
    def loss(model, x, y):
        with torch.autocast("cpu", torch.bfloat16):
            return (model(x.round()).flatten() * y).sum()

    return fit(Network(nn.Linear(4, 1)), loss)[:2]


def adapter():
    """A frozen teacher, and a frozen layer with a small one beside it."""
    def loss(model, x, y):
        with torch.no_grad():
            target = teacher(x)
        return F.mse_loss(model(x), target)

    teacher = nn.Linear(4, 3)
    model = Wrapper(lambda self, x: self.inner(x) + self.small(x))
    model.small = nn.Sequential(nn.Linear(4, 1), nn.Linear(1, 3))
    model.inner.requires_grad_(False)
    return fit(model, loss,
               opt=torch.optim.SGD(model.small.parameters(), 0.05))


def outer_adapter():
    """The adapter replaces the method of a frozen model, and is no part of it.
    """
    model, small = Wrapper(lambda self, x: self.inner(x)), nn.Linear(4, 3)
    own = model.requires_grad_(False).forward
    model.forward = lambda x: own(x) + small(x)
    return [*fit(model, opt=torch.optim.SGD(small.parameters(), 0.05)),
            *small.parameters()]


def few_rows():
    """PyTorch refuses a single number in a channel, so a row has four."""
    return fit(layers(nn.Unflatten(1, (2, 4)), nn.BatchNorm1d(2, 0.1),
                      nn.Flatten()), batches=epochs(load(4, drop_last=True)))


def compiled():
    return fit(torch.compile(layers(), backend="aot_eager"))


def compiled_norm():
    return fit(torch.compile(layers(nn.BatchNorm1d(8)), backend="aot_eager"))


def dropout():
    """The result counts the rows that got the mask of another row."""
    def loss(model, x, y):
        masks.extend(map(tuple, (scores := model(x)).eq(0).tolist()))
        return scores.square().mean()

    masks = []
    fit(Network(nn.Linear(4, 64), nn.Dropout()), loss)
    return [torch.tensor(len(masks) - len(set(masks)))]


# ---- workers that differ ----

def other_data():
    """The workers have other inputs, labels and buffers."""
    def loss(model, x, y):
        model.level.add_(x.mean())
        return F.cross_entropy(model(x), y) * model.factor

    model = layers(nn.BatchNorm1d(8))
    model.factor = nn.Parameter(torch.ones(()))
    model.register_buffer("level", torch.zeros(()))
    return fit(model, loss, ((x.flip(1) if RANK else x, (y + RANK) % 3)
                             for x, y in epochs()))


def other_data_later():
    """By then the workers compare their inputs only after each call."""
    return fit(layers(), batches=((x.flip(1) if RANK and i % 9 == 8 else x, y)
                                  for i, (x, y) in enumerate(epochs())))


def other_rates():
    """A schedule follows the losses, and a worker has other labels."""
    def loss(scores, y):
        value = F.cross_entropy(scores, (y + RANK) % 3)
        opt.param_groups[0]["lr"] = 0.05 * value.item()
        return value

    model = layers()
    opt = torch.optim.SGD(model.parameters(), 0.05)
    return fit(model, loss, opt=opt)


def other_weights():
    def loss(model, x, y):
        model[0].weight.data += 0.1 * RANK
        return F.cross_entropy(model(x), y)

    return fit(layers(), loss)


def other_shapes():
    return fit(layers(), batches=((x[RANK * i % 2:], y[RANK * i % 2:])
                                  for i, (x, y) in enumerate(epochs())))


def lead_evaluates():
    """Then it loads other weights, with which all workers evaluate."""
    def batches():
        for _ in range(EPOCHS):
            yield from loader
            with torch.no_grad():
                scores.extend(model(x) for x, _ in load(31) if RANK == 0)

    model, loader, scores = layers(), load(8), []
    results = [x.clone() for x in fit(model, batches=batches())]
    with torch.no_grad():
        for _ in range(3):
            scores.append(model(X))
            model[0].weight.mul_(1 if RANK else 1.001)
    return results + scores


# ---- runs that have something to say ----

def single():
    return fit(layers(), batches=epochs(load(1)))


def all_coupled():
    model = Wrapper(lambda self, x: (x - x.mean(0)) @ self.weight,
                    nn.Identity())
    model.weight = nn.Parameter(torch.ones(4, 3))
    return fit(model)


def uncalled():
    """No loader and no call of a module show the size of a mini-batch."""
    return fit(nn.Linear(4, 3), lambda model, x, y: F.cross_entropy(
        model.forward(x), y), [(X, Y)] * 12)


def large_output():
    return fit(Network(nn.Linear(4, 1 << 15)))[-8:]


def slow_loader():
    def collate(samples):
        time.sleep(0.1)  # which stands for the work of loading
        return dataloader.default_collate(samples)

    return fit(layers(), batches=load(6, collate_fn=collate))


def long_and_short():
    """Prints how many rows each of two modules has computed last."""
    def make_timed(i, row_seconds):
        def forward(self, x):
            n_rows[i] = len(x)
            time.sleep(row_seconds * len(x))  # which stands for a card's work
            return self.inner(x)
        return Wrapper(forward, nn.Linear(4, 3))

    n_rows = memoryview(bytearray(2))  # see own_loops.counts
    result = fit(
        nn.ModuleList([make_timed(0, 0.12), make_timed(1, 0)]),
        lambda model, x, y: F.cross_entropy(model[0](x) + model[1](x), y),
        itertools.islice(load(8), 3))
    print("last rows:", *n_rows)
    return result


def couples_later():
    """The number that decides it is no setting of the call."""
    def forward(self, x):
        return self.inner(x - x.mean(0) * (clock.step > 8))

    def batches():
        for clock.step, batch in enumerate(epochs(load(4)), 1):
            yield batch

    clock = types.SimpleNamespace()
    return fit(Wrapper(forward), batches=batches())


def unreadable():
    """ebsp cannot take this argument apart."""
    class Settings(dict):
        def items(self):
            raise NotImplementedError

    return fit(Wrapper(lambda self, x, settings: self.inner(x)),
               lambda model, x, y: F.cross_entropy(model(x, Settings()), y))


# ---- lost workers ----

class Fuse(torch.autograd.Function):
    """Kills the worker $VICTIM in its eighth step, at the place $PLACE."""

    step = 0

    @staticmethod
    def burn(place):
        if (Fuse.step, place, str(RANK), "0") == (8, *map(os.getenv, (
                "PLACE", "VICTIM", "EBSP_RESTARTS"))):
            os.kill(os.getpid(), signal.SIGKILL)

    @staticmethod
    def forward(context, x, place):
        context.place = place
        Fuse.burn(f"{place}-forward")
        return x.clone()

    @staticmethod
    def backward(context, gradient):
        Fuse.burn(f"{context.place}-backward")
        return gradient, None


def lost():
    """The second call has gradients for its input, and the first has none."""
    def loss(model, x, y):
        Fuse.step += 1
        scores = model[1](F.pad(model[0](x), (0, 1))) * model.factor
        Fuse.burn("loss")
        return F.cross_entropy(scores, y)

    model = nn.ModuleList([
        Wrapper(lambda self, x: Fuse.apply(self.inner(x), "first")),
        Wrapper(lambda self, x: Fuse.apply(self.inner(x), "second"))])
    model.factor = nn.Parameter(torch.ones(()))
    return fit(model, loss)


own_loops.run(globals())
