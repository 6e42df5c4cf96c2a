# SPDX-License-Identifier: Apache-2.0
"""What all workers must agree on: the mini-batches of each epoch."""
from __future__ import annotations

import contextlib
import itertools
from functools import partial
from numbers import Integral
from typing import Any, Callable, Iterator, Sized

import torch
from torch.utils.data import (BatchSampler, DistributedSampler, RandomSampler,
                              SequentialSampler)

from ... import _locations, _nested
from ..._data.torch.generators import TorchGenerators
from ..._data.torch.loaders import list_layers
from ..._digest import digest
from ..._error import Error
from ..sources import Plan, count_indices
from .table import digest_tensor

_PROBES = 16  # mini-batches of a long epoch that workers compare
# An epoch is listed if it has at most so many samples, or so many for each one
# of the data set.
_LISTED, _LISTED_EACH = 2 ** 22, 20
_MAX_BATCHES, _MAX_SAMPLES = 2 ** 31 - 1, 2 ** 38  # that the run can count


class Sampling:
    """The mini-batches of a sampler: `batches` of `samples` in each epoch."""

    def __init__(self, sampler: Any, dataset: Any) -> None:
        for layer in list_layers(sampler):
            if (isinstance(layer, DistributedSampler)
                    and layer.num_replicas > 1):
                raise Error("ebsp deals the mini-batches itself: use "
                            "shuffle=True in place of DistributedSampler")
        self._sampler = sampler
        self._is_long = False
        if _is_standard(sampler):
            self.batches = len(sampler)
            self.samples = min(len(sampler.sampler),
                               self.batches * sampler.batch_size)
        else:
            self._measure(max(_LISTED, _LISTED_EACH * _find_length(dataset)))

    def _measure(self, limit: int) -> None:
        declared = _find_length(self._sampler)
        self.batches = self.samples = 0
        with _Draws(self._sampler, seed=0, epoch=0).drawing() as batches:
            for batch in batches:
                size = count_indices(batch)
                self.batches += 1
                self.samples += size
                if self.samples > limit or (self.batches == 1
                                            and declared * size > limit):
                    self._is_long = True
                    break
        if self._is_long:
            # One that has gone beyond its length has no end.
            n = declared if declared >= self.batches else _MAX_BATCHES
            n = min(n, _MAX_BATCHES)
            self.samples = min(self.samples * n // self.batches, _MAX_SAMPLES)
            self.batches = n

    def make_plan(self, seed: int, epoch: int) -> Plan:
        sampler = self._sampler
        if self._is_long:
            stream = _Stream(partial(_Draws, sampler, seed, epoch))
            head = list(map(stream.get, range(min(_PROBES, self.batches))))
            return Plan(lambda i: head[i] if i < len(head) else stream.get(i),
                        digest(_exact_parts(head)))
        if _is_standard(sampler):  # needs no Python object for each sample
            n, size = len(sampler.sampler), sampler.batch_size
            with TorchGenerators().seeded(seed):
                order = (torch.randperm(n, device="cpu")
                         if type(sampler.sampler) is RandomSampler
                         else torch.arange(n, device="cpu"))
            found = len(sampler)
            plan = Plan(lambda i: order[i * size:(i + 1) * size].tolist(),
                        digest([size, digest_tensor(order)]))
        else:
            with _Draws(sampler, seed, epoch).drawing() as drawn:
                batches = list(drawn)
            found = len(batches)
            plan = Plan(batches.__getitem__, digest(_exact_parts(batches)))
        if found != self.batches:
            raise Error(f"the sampler gives {found} mini-batches in epoch "
                        f"{epoch}, but gave {self.batches} at ebsp.join")
        return plan


class _Draws:
    """The mini-batches of an epoch, drawn from generators that the script does
    not see."""

    def __init__(self, sampler: Any, seed: int, epoch: int) -> None:
        generators = []
        for layer in list_layers(sampler):
            if hasattr(layer, "set_epoch"):
                layer.set_epoch(epoch)
            if isinstance(getattr(layer, "generator", None), torch.Generator):
                generators.append(layer.generator)
        self._generators = TorchGenerators(generators)
        with self._generators.seeded(seed):
            # A sampler may fill the same list again.
            self._batches = (batch[:] if isinstance(batch, list) else batch
                             for batch in sampler)
            self._states = self._generators.save()

    @contextlib.contextmanager
    def drawing(self) -> Iterator[Iterator[Any]]:
        """It can be entered again, and goes on where it was left."""
        with self._generators.swapped(self._states):
            yield self._batches


class _Stream:
    """The mini-batches of an epoch that is too long for a list. Their numbers
    rise, unless a lost worker has left one."""

    def __init__(self, begin: Callable[[], _Draws]) -> None:
        self._begin = begin
        self._draws, self._next = begin(), 0

    def get(self, number: int) -> Any:
        if number < self._next:
            self._draws, self._next = self._begin(), 0
        skipped, self._next = number - self._next, number + 1
        with self._draws.drawing() as batches:
            for batch in itertools.islice(batches, skipped, None):
                return batch
        raise Error(f"the sampler ends before mini-batch {number}: give it a "
                    "__len__ that is exact")


def _find_length(x: Any) -> int:
    """0 if it has none. The length of an endless one may be too large."""
    try:
        return len(x) if isinstance(x, Sized) else 0
    except (NotImplementedError, OverflowError, TypeError):
        return 0


def _is_standard(sampler: Any) -> bool:
    if type(sampler) is not BatchSampler:
        return False
    inner = sampler.sampler
    return type(inner) is SequentialSampler or (
        type(inner) is RandomSampler and not inner.replacement
        and inner.num_samples == len(inner.data_source))


def _exact_parts(value: Any) -> Iterator[object]:
    """Integers and strings; floats may differ from processor to processor."""
    for x in _nested.walk(_locations.strip(value)):
        if isinstance(x, (int, str, bytes, Integral)):
            yield x
        elif isinstance(x, range):
            yield from _exact_parts(list(x))
        elif _nested.is_container(x):
            yield len(x)
        elif isinstance(x, torch.Tensor):
            if not (x.is_floating_point() or x.is_complex()):
                yield digest_tensor(x)
        elif hasattr(x, "dtype") and x.dtype.kind in "iuSU":
            yield x.tobytes()
