# SPDX-License-Identifier: Apache-2.0
"""Subclasses of DataLoader and derived loaders, alone and in lockstep; see
lockstep.py."""
import itertools
import queue
import sys
import threading

import torch
from torch.nn import functional as F
from torch.utils.data import DataLoader

import ebsp.torch
from common import passed, refused
from lockstep import ALONE, data, network


class Repeated:
    def __init__(self, sampler):
        self.sampler = sampler

    def __iter__(self):
        while True:
            yield from self.sampler


class Endless(DataLoader):
    """Keeps its iterator, and changes the mini-batches."""

    def __init__(self, *args, length=None, is_early=False, **options):
        super().__init__(*args, **options)
        vars(self)["batch_sampler"] = Repeated(self.batch_sampler)
        self.length = length
        self.kept = super().__iter__() if is_early else None

    def __len__(self):
        return self.length or len(self.batch_sampler.sampler)

    def __iter__(self):
        if self.kept is None:
            self.kept = super().__iter__()
        for x, y in itertools.islice(self.kept, len(self)):
            yield x, -y


class Negated(DataLoader):
    def __iter__(self):
        for x, y in super().__iter__():
            yield x, -y


class Threaded(DataLoader):
    """Loads in a thread, as far ahead as that can."""

    def __iter__(self):
        def fill(batches):
            for batch in batches:
                ready.put(batch)
            ready.put(None)

        ready = queue.Queue()
        threading.Thread(target=fill, args=[super().__iter__()],
                         daemon=True).start()
        return iter(ready.get, None)


class Rest:
    def __init__(self, batch_sampler):
        self.batch_sampler = batch_sampler

    def __iter__(self):
        return itertools.islice(self.batch_sampler, 2, None)


class Deaf(DataLoader):
    def __iter__(self):
        yield self.dataset.tensors


def train(ebsp, loader, list_epochs=lambda joined: [joined] * 3):
    model = network()
    opt = torch.optim.SGD(model.parameters(), 0.1)
    for epoch in list_epochs(ebsp.join(model, opt, loader)):
        for x, y in epoch:
            opt.zero_grad()
            F.mse_loss(model(x), y).backward()
            opt.step()
    return torch.cat([x.detach().flatten() for x in model.parameters()])


def endless(ebsp):
    return train(ebsp, Endless(data(64), 16, True, num_workers=1,
                               generator=torch.Generator().manual_seed(1)))


def early(ebsp):
    """An epoch is shorter than a pass over the data."""
    return train(ebsp, Endless(data(), 16, True, length=3, is_early=True))


def persistent(ebsp):
    return train(ebsp, Negated(data(), 16, True, num_workers=1,
                               persistent_workers=True))


def unread(ebsp):
    """Lightning begins a new loader twice."""
    def list_epochs(joined):
        for _ in range(2):
            iter(joined)
            yield joined

    return train(ebsp, DataLoader(data(), 16, True, num_workers=1,
                                  persistent_workers=True), list_epochs)


def threaded(ebsp):
    """An epoch has more lists than the run draws at once."""
    def list_epochs(joined):
        for n in None, 3, None:
            yield itertools.islice(joined, n)

    return train(ebsp, Threaded(data(280), 4, True), list_epochs)


def derived(ebsp):
    def list_epochs(joined):
        yield DataLoader(joined.dataset,
                         batch_sampler=Rest(joined.batch_sampler))
        iter(joined)  # which is never read, as in Keras
        yield joined
        yield DataLoader(joined.dataset, 24, sampler=joined.sampler)
        yield joined

    return train(ebsp, DataLoader(data(), 16, True), list_epochs)


if __name__ == "__main__":
    case, other = sys.argv[1], DataLoader(data(), 16)
    if case == "deaf":
        with refused("Deaf does not ask its batch_sampler"):
            train(ebsp.torch, Deaf(data(), 16))
    elif case == "unjoined":
        train(ebsp.torch, other, lambda joined: [other])
    elif case == "unjoined_later":
        train(ebsp.torch, other, lambda joined: [joined, other])
    else:
        models = []
        for module in ALONE, ebsp.torch:
            torch.manual_seed(3)
            models.append(globals()[case](module))
        assert torch.dist(*models) < 1e-5, torch.dist(*models)
    passed()
