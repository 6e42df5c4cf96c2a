# SPDX-License-Identifier: Apache-2.0
"""What all workers must agree on: the mini-batches, and their samples."""
from __future__ import annotations

import contextlib
import random
import sys
from numbers import Integral
from typing import Any, Iterator, Mapping

import torch
from torch.utils.data import (BatchSampler, DistributedSampler, RandomSampler,
                              SequentialSampler)

from .._digest import digest
from .._error import Error
from .._sources import Plan, count_indices
from ._table import digest_tensor

_PROBES = 16  # samples that workers compare


def measure(sampler: Any) -> tuple[int, int]:
    """The mini-batches and the samples of an epoch."""
    for layer in _layers(sampler):
        if isinstance(layer, DistributedSampler) and layer.num_replicas > 1:
            raise Error("ebsp deals the mini-batches itself: use shuffle=True "
                        "in place of DistributedSampler")
    if _is_standard(sampler):
        return len(sampler), min(len(sampler.sampler),
                                 len(sampler) * sampler.batch_size)
    batches = _list_batches(sampler, seed=0, epoch=0)
    return len(batches), sum(map(count_indices, batches))


def make_plan(sampler: Any, n_batches: int, seed: int, epoch: int) -> Plan:
    if _is_standard(sampler):  # needs no Python object for each sample
        n, size = len(sampler.sampler), sampler.batch_size
        with _seeded(seed):
            order = (torch.randperm(n, device="cpu")
                     if type(sampler.sampler) is RandomSampler
                     else torch.arange(n, device="cpu"))
        found = len(sampler)
        plan = Plan(lambda i: order[i * size:(i + 1) * size].tolist(),
                    digest([size, digest_tensor(order)]))
    else:
        batches = _list_batches(sampler, seed, epoch)
        found = len(batches)
        plan = Plan(batches.__getitem__, digest(_exact_parts(batches)))
    if found != n_batches:
        raise Error(f"the sampler gives {found} mini-batches in epoch {epoch},"
                    f" but gave {n_batches} at ebsp.join")
    return plan


def digest_samples(dataset: Any) -> int:
    """A hash of the labels and names in some samples; 0 if it is unknown."""
    try:
        probes = {k * len(dataset) // _PROBES for k in range(_PROBES)}
        with _seeded(0):
            return digest(part for i in sorted(probes)
                          for part in _exact_parts(dataset[i]))
    except Exception:  # it has other keys, or needs a process of the loader
        return 0


def _is_standard(sampler: Any) -> bool:
    if type(sampler) is not BatchSampler:
        return False
    inner = sampler.sampler
    return type(inner) is SequentialSampler or (
        type(inner) is RandomSampler and not inner.replacement
        and inner.num_samples == len(inner.data_source))


def _layers(sampler: Any) -> Iterator[Any]:
    while sampler is not None:
        yield sampler
        sampler = getattr(sampler, "sampler", None)


def _list_batches(sampler: Any, seed: int, epoch: int) -> list[Any]:
    generators = []
    for layer in _layers(sampler):
        if hasattr(layer, "set_epoch"):
            layer.set_epoch(epoch)
        if isinstance(getattr(layer, "generator", None), torch.Generator):
            generators.append(layer.generator)
    with _seeded(seed, *generators):
        # A sampler may fill the same list again.
        return [batch[:] if isinstance(batch, list) else batch
                for batch in sampler]


@contextlib.contextmanager
def _seeded(seed: int, *generators: torch.Generator) -> Iterator[None]:
    """Seeds these and the global generators, and restores them afterwards."""
    with contextlib.ExitStack() as restore:
        for generator in (torch.default_generator, *generators):
            restore.callback(generator.set_state, generator.get_state())
            generator.manual_seed(seed)
        restore.callback(random.setstate, random.getstate())
        random.seed(seed)
        if numpy := sys.modules.get("numpy"):
            restore.callback(numpy.random.set_state, numpy.random.get_state())
            numpy.random.seed(seed)
        yield


def _exact_parts(value: Any) -> Iterator[object]:
    """Integers and strings; floats may differ from processor to processor."""
    if isinstance(value, (int, str, bytes, Integral)):
        yield value
    elif isinstance(value, (list, tuple, range)):
        yield len(value)
        for item in value:
            yield from _exact_parts(item)
    elif isinstance(value, Mapping):
        yield from _exact_parts(list(value.values()))
    elif isinstance(value, torch.Tensor):
        if not (value.is_floating_point() or value.is_complex()):
            yield digest_tensor(value)
    elif hasattr(value, "dtype") and value.dtype.kind in "iuSU":
        yield value.tobytes()
