# SPDX-License-Identifier: Apache-2.0
"""Has the program's DataLoader load the mini-batches that are dealt."""
from __future__ import annotations

import copy
import sys
from functools import partial
from typing import Any, Callable, Iterator

import torch
from torch.utils.data import DataLoader, IterableDataset

from .._client import Client
from .._error import Error
from .._loop import Loop
from .._sources import DealtSource, OwnSource, Source
from . import _sampling

_TRAINERS = ("lightning.pytorch.", "pytorch_lightning.", "transformers.")


def describe(loader: Any) -> dict[str, int]:
    """The fields of struct ebsp_start that are about the data."""
    if not _has_numbers(loader):
        return {}
    batches, samples = _sampling.measure(getattr(loader, _sampler_key(loader)))
    if batches == 0:
        raise Error("the loader has no mini-batch")
    return {"batches": batches, "samples": samples,
            "ahead": loader.num_workers * (loader.prefetch_factor or 0),
            "data": _sampling.digest_samples(loader.dataset)}


def make_source(loader: Any, client: Client) -> Source:
    if not _has_numbers(loader):
        is_loader = isinstance(loader, DataLoader)
        return OwnSource(client, _clone(loader) if is_loader else loader)
    key, feed = _sampler_key(loader), _Feed()
    # Pushes stand for the oldest mini-batches, so none may overtake another.
    fed = _clone(loader, in_order=True, **{key: feed})

    def fetch(indices: Iterator[Any]) -> Any:
        feed.indices = indices
        return fed

    make_plan = partial(_sampling.make_plan, getattr(loader, key),
                        client.start.batches)
    return DealtSource(client, make_plan, fetch)


def stand_in(loader: Any, loop: Loop, prepare: Callable[[], None]) -> object:
    """An object like `loader` that iterates over `loop` while training."""
    def train(caller: str) -> Iterator[Any]:
        _refuse_trainer(caller)  # Lightning would hide an error of __iter__
        prepare()
        yield from loop

    class Joined:
        def __iter__(self) -> Iterator[Any]:
            if not torch.is_grad_enabled():
                return iter(loader)
            return train(sys._getframe(1).f_globals.get("__name__", ""))

        def __len__(self) -> int:
            return len(loader)

        def __getattr__(self, name: str) -> Any:
            return getattr(loader, name)

    if not isinstance(loader, DataLoader):
        return Joined()
    joined, kind = _clone(loader), type(loader)
    joined.__class__ = type(kind.__name__, (kind,),
                            {"__iter__": Joined.__iter__})
    return joined


class _Feed:
    """A sampler that hands on the indices which it is given."""

    indices: Iterator[Any]

    def __iter__(self) -> Iterator[Any]:
        return self.indices


def _refuse_trainer(caller: str) -> None:
    if caller.startswith(_TRAINERS):
        raise Error("a Trainer ends an epoch by counting mini-batches, but a "
                    "worker gets only some: give it all epochs as one, see "
                    "LIGHTNING AND HUGGING FACE in ebsp-python(7)")


def _has_numbers(loader: Any) -> bool:
    return (isinstance(loader, DataLoader)
            and not isinstance(loader.dataset, IterableDataset))


def _sampler_key(loader: Any) -> str:
    return "sampler" if loader.batch_sampler is None else "batch_sampler"


def _clone(loader: Any, **changes: object) -> Any:
    """Keeps all options, also those of a subclass or of a later PyTorch, but
    not the persistent processes."""
    clone = copy.copy(loader)
    vars(clone).update(changes, _iterator=None)
    return clone
