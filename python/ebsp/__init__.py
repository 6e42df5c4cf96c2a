# SPDX-License-Identifier: Apache-2.0
"""Makes a training loop on NumPy arrays a worker of `ebsp run`.

    batches = ebsp.join({"w": w, "b": b}, len(x), batch=64, epochs=5)
    for epoch in range(5):
        for i in batches:
            ...  # update w and b in place, from x[i]
            ebsp.step()

ebsp.torch does the same for PyTorch. The manual is ebsp-python(7).
"""
from . import _versions

if _versions.name_upgrade():  # before an older Python fails at an import
    raise SystemExit(_versions.name_upgrade())

import os
from typing import (TYPE_CHECKING, Any, Iterable, Mapping, Protocol, Sized,
                    TypeVar, overload)

from . import _guards, _process
from ._error import Error, Lost
from ._process import (epoch, evaluates, gather, mean, no_sync, over,
                       position, rank, share, step, steps, sum, tell, weigh,
                       windows, workers)
from ._turns import main_process_first

# The functions import NumPy late, because ebsp.torch works without it.
if TYPE_CHECKING:
    from ._arrays import Arrays

__all__ = ["Batches", "Error", "Lost", "combine", "epoch", "evaluates",
           "gather", "join", "load", "main_process_first", "mean", "no_sync",
           "over", "position", "rank", "share", "step", "steps", "sum", "tell",
           "weigh", "windows", "workers"]

_Batch = TypeVar("_Batch")


class Batches(Sized, Iterable[Any], Protocol):
    """The type of what `join` returns for a number of samples.

    Each iteration is an epoch, and yields arrays of sample numbers. `len`
    counts the mini-batches of a whole epoch.

    Example:
        batches: ebsp.Batches = ebsp.join({"w": w}, len(x), batch=64)
    """


@overload
def join(model: "Arrays", samples: int, batch: int,
         epochs: int | None = None, *, keep: Iterable[object] = ...,
         reduction: str = ..., unit: int = ...) -> Batches:
    ...


@overload
def join(model: "Arrays", samples: Iterable[_Batch], *,
         epochs: int | None = None, keep: Iterable[object] = ...,
         reduction: str = ..., unit: int = ...) -> Iterable[_Batch]:
    ...


@overload
def join(model: "Arrays", *, keep: Iterable[object] = ...,
         reduction: str = ..., unit: int = ...) -> None:
    ...


def join(model: "Arrays", samples: int | Iterable[Any] | None = None,
         batch: int | None = None, epochs: int | None = None, *,
         keep: Iterable[object] = (), reduction: str = "mean",
         unit: int = 1) -> Iterable[Any] | None:
    """Joins the run, gives the arrays the run's values, and returns the
    mini-batches to loop over.

    `model` is a dictionary of writable arrays of floats. The loop updates them
    in place, and calls `step` after each update. `samples` is the size of the
    data set, and each iteration over the result is an epoch of shuffled sample
    numbers, in mini-batches of `batch`.

    In place of these two numbers, `samples` may be an iterable of
    mini-batches. Under balance and auto it must be the same in all workers,
    and under the other policies each worker needs its own. The other arguments
    are as in ebsp.torch.join.

    Caller: all workers, as the last thing before the loop. Under balance and
        auto a further call begins a further training.
    Policies: all. `keep`, `reduction`, `unit` and a call without `samples` are
        for balance and auto.
    Without `ebsp run`: returns all mini-batches, and leaves the arrays as they
        are.

    Example:
        batches = ebsp.join({"w": w}, len(x), batch=64, epochs=5)
        for epoch in range(5):
            for i in batches:
                w -= 0.1 * gradient(w, x[i])
                ebsp.step()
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


def combine(gradients: "Arrays") -> None:
    """Replaces the gradients of this worker's share by those of the whole
    mini-batch, in place.

    The keys are those of the joined model. Any optimizer but plain SGD needs
    this call to give the model of the script alone.

    Caller: all workers, before each update; with `windows`, once after each
        window.
    Policies: balance and auto. Under the others it raises Error.
    Without `ebsp run`: does nothing.

    Example:
        g = gradient(w, x[i])
        ebsp.combine({"w": g})
        w -= adam(g)
        ebsp.step()
    """
    from . import _arrays
    _arrays.combine(gradients)


def load(model: "Arrays", run: str | os.PathLike[str]) -> None:
    """Fills the arrays, in place, with the values that a run has stored.

    `run` is a run directory, whose newest checkpoint is used, or a checkpoint,
    or a model file. Arrays are matched by name.

    Caller: any process that can read the files; it needs no `join`.
    Policies: all.
    Without `ebsp run`: works as in a run.

    Example:
        w = np.zeros((32, 10))
        ebsp.load({"w": w}, "runs/train")
    """
    from . import _arrays
    _arrays.load(model, run)


if _process.is_lockstep():
    _guards.watch_files()
