# SPDX-License-Identifier: Apache-2.0
"""Joins what accelerate has prepared. To accelerate each worker is the only
process, so it neither divides the data nor exchanges gradients."""
from __future__ import annotations

import functools
import sys
from typing import Any, Callable, Iterator

from .._error import Error
from .._process import Run
from . import names
from .names import Names, optional, present


def list_names() -> list[Names]:
    return [
        present(sys.modules["accelerate"],
                "Accelerator.no_sync Accelerator.save_state "
                "Accelerator.save_model PartialState.is_main_process "
                "PartialState.is_local_main_process "
                "PartialState.on_main_process "
                "optimizer.AcceleratedOptimizer.__setstate__"),
        # Without the first, a prepared loader is joined like any other.
        optional("base_dataloader iteration")]


def _is_prepared(x: Any) -> bool:
    return type(x).__module__.startswith("accelerate.")


def unwrap(x: Any) -> Any:
    """The optimizer or loader inside a prepared one; anything else itself."""
    if not _is_prepared(x):
        return x
    return vars(x).get("optimizer", vars(x).get("base_dataloader", x))


def adapt(run: Run, optimizers: list[Any], loader: Any) -> None:
    """Does nothing unless accelerate has prepared one of these."""
    if not any(map(_is_prepared, (*optimizers, loader))):
        return
    names.check("accelerate", list_names())
    accelerate = sys.modules["accelerate"]
    accelerator, state = accelerate.Accelerator, accelerate.PartialState
    if state().num_processes > 1:
        raise Error("ebsp starts the workers: run the script with python3 "
                    "instead of `accelerate launch`, or leave out ebsp.join "
                    "and use `ebsp run --ddp`")
    for opt in filter(_is_prepared, optimizers):
        opt.__setstate__({})  # looks up `step` again, which is watched now
    accelerator.no_sync = lambda self, model: run.no_sync()
    state.is_main_process = state.is_local_main_process = property(
        lambda self: run.evaluates())
    state.on_main_process = lambda self, function: _in_lead(run, function)
    accelerator.save_state = _in_lead(run, accelerator.save_state)
    accelerator.save_model = _in_lead(run, accelerator.save_model)


def _in_lead(run: Run, function: Any) -> Any:
    """A function that does nothing in the other workers."""
    @functools.wraps(function)
    def guarded(*args: Any, **options: Any) -> Any:
        return function(*args, **options) if run.evaluates() else None

    return guarded


def wrap_like(loader: Any, inner: Any, **methods: Any) -> Any:
    """Wraps `inner` as `loader` is wrapped. Accelerate's wrapper moves the
    mini-batches to the device, and reads one ahead to know the last."""
    if unwrap(loader) is loader:
        return inner
    kind = type(loader)
    wrapper: Any = object.__new__(type(kind.__name__, (kind,), methods))
    vars(wrapper).update(vars(loader), base_dataloader=inner)
    return wrapper


def rewrap(loader: Any, joined: Any, count_skipped: Callable[[], int]) -> Any:
    """As wrap_like, for a loader of the run. Accelerate does not count empty
    epochs, so it goes on at least with the one that `count_skipped` gives."""
    def iterate(self: Any) -> Iterator[Any]:
        if epoch := count_skipped():
            self.iteration = max(self.iteration, epoch)
        yield from type(loader).__iter__(self)

    return wrap_like(loader, joined, __iter__=iterate)
