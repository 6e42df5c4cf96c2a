# SPDX-License-Identifier: Apache-2.0
"""Makes a training loop on NumPy arrays a worker of `ebsp run`.

    batches = ebsp.join({"w": w, "b": b}, len(x), batch=64, epochs=5)
    for epoch in range(5):
        for i in batches:
            ...  # update w and b in place, from x[i]
            ebsp.step()

ebsp.torch does the same for PyTorch. The manual is ebsp-python(7).
"""
from __future__ import annotations

import os
from typing import (TYPE_CHECKING, Any, Iterable, Mapping, Protocol, Sized,
                    TypeVar, overload)

from . import _process
from ._error import Error, Lost
from ._process import (epoch, evaluates, gather, mean, no_sync, over,
                       position, rank, share, step, steps, sum, tell, weigh,
                       windows, workers)

# The functions import NumPy late, because ebsp.torch works without it.
if TYPE_CHECKING:
    from ._arrays import Arrays

__all__ = ["Batches", "Error", "Lost", "combine", "epoch", "evaluates",
           "gather", "join", "load", "mean", "no_sync", "over", "position",
           "rank", "share", "step", "steps", "sum", "tell", "weigh", "windows",
           "workers"]

_Batch = TypeVar("_Batch")


class Batches(Sized, Iterable[Any], Protocol):
    """An iteration is an epoch, and yields arrays of sample numbers."""


@overload
def join(model: Arrays, samples: int, batch: int, epochs: int | None = None,
         *, keep: Iterable[object] = ..., reduction: str = ...,
         unit: int = ...) -> Batches:
    ...


@overload
def join(model: Arrays, samples: Iterable[_Batch], *,
         epochs: int | None = None, keep: Iterable[object] = ...,
         reduction: str = ..., unit: int = ...) -> Iterable[_Batch]:
    ...


@overload
def join(model: Arrays, *, keep: Iterable[object] = ...,
         reduction: str = ..., unit: int = ...) -> None:
    ...


def join(model: Arrays, samples: int | Iterable[Any] | None = None,
         batch: int | None = None, epochs: int | None = None, *,
         keep: Iterable[object] = (), reduction: str = "mean",
         unit: int = 1) -> Iterable[Any] | None:
    """Joins the run, gives the arrays its values, and returns the mini-batches
    to loop over.

    `samples` is the size of a data set, which all workers share in shuffled
    mini-batches of `batch`; or it yields the mini-batches itself. The other
    arguments are as in ebsp.torch.join, and need `-p balance`.
    """
    if not isinstance(model, Mapping):
        raise Error("expected a dictionary of NumPy arrays; for PyTorch, "
                    "import ebsp.torch as ebsp")
    if (batch is None) != (samples is None or isinstance(samples, Iterable)):
        raise Error("expected the number of samples with batch=, or "
                    "mini-batches without it")
    _process.check_reduction(reduction)
    from . import _arrays
    batches: Iterable[Any] | None = _arrays.join(
        model, samples, batch, epochs, list(keep), reduction,
        _process.positive("unit", unit))
    return batches


def combine(gradients: Arrays) -> None:
    """Replaces the gradients of this worker's share by those of the whole
    mini-batch, in place. It needs `-p balance`."""
    from . import _arrays
    _arrays.combine(gradients)


def load(model: Arrays, run: str | os.PathLike[str]) -> None:
    """Fills the arrays from a run directory, checkpoint or model file."""
    from . import _arrays
    _arrays.load(model, run)
