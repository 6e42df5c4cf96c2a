# SPDX-License-Identifier: Apache-2.0
"""Has the program's DataLoader load the mini-batches that are dealt."""
from __future__ import annotations

from typing import Any, Callable, Iterator

from torch.utils.data import DataLoader, IterableDataset

from ..._client.client import Client
from ..._data.torch.loaders import clone, substitute
from ..._data.torch.sketch import sketch_samples
from ..._error import Error
from ..sources import DealtSource, OwnSource, Source
from .sampling import Sampling

_TRAINERS = ("lightning.pytorch.", "pytorch_lightning.", "transformers.")


def sample(loader: Any) -> Sampling | None:
    """None for a loader whose mini-batches have no numbers."""
    if (not isinstance(loader, DataLoader)
            or isinstance(loader.dataset, IterableDataset)):
        return None
    sampling = Sampling(getattr(loader, _sampler_key(loader)), loader.dataset)
    if sampling.batches == 0:
        raise Error("the loader has no mini-batch")
    return sampling


def describe(loader: Any, sampling: Sampling | None) -> dict[str, Any]:
    """The fields of struct ebsp_start that are about the data."""
    if not sampling:
        return {}
    return {"batches": sampling.batches, "samples": sampling.samples,
            "ahead": loader.num_workers * (loader.prefetch_factor or 0),
            "sketch": sketch_samples(loader)}


def make_source(loader: Any, sampling: Sampling | None,
                client: Client) -> Source:
    if not sampling:
        is_loader = isinstance(loader, DataLoader)
        return OwnSource(client, clone(loader) if is_loader else loader)
    key, feed = _sampler_key(loader), _Feed()
    # Pushes stand for the oldest mini-batches, so none may overtake another.
    fed = clone(loader, None, in_order=True, **{key: feed})

    def fetch(indices: Iterator[Any]) -> Iterator[Any]:
        feed.indices, feed.is_read = indices, False
        for batch in fed:
            if not feed.is_read:
                raise Error(f"{type(loader).__name__} does not ask its {key} "
                            "in each iteration, so ebsp cannot deal its "
                            "mini-batches: join a plain DataLoader, with "
                            "persistent_workers=True if you like")
            yield batch

    return DealtSource(client, sampling.make_plan, fetch)


def join(loader: Any, iterate: Callable[[], Iterator[Any]]) -> object:
    """An object like `loader` that calls `iterate` while training."""
    def read(caller: str) -> Iterator[Any]:
        _refuse_trainer(caller)  # Lightning would hide an error of __iter__
        yield from iterate()

    return substitute(
        loader, lambda caller: read(caller.f_globals.get("__name__", "")))


class _Feed:
    """A sampler that hands on the indices which it is given."""

    indices: Iterator[Any]
    is_read: bool

    def __iter__(self) -> Iterator[Any]:
        self.is_read = True
        return self.indices


def _refuse_trainer(caller: str) -> None:
    if caller.startswith(_TRAINERS):
        raise Error("a Trainer ends an epoch by counting mini-batches, but a "
                    "worker gets only some: use ebsp run -p balance, or give "
                    "it all epochs as one; see OTHER POLICIES in "
                    "ebsp-python(7)")


def _sampler_key(loader: Any) -> str:
    return "sampler" if loader.batch_sampler is None else "batch_sampler"
