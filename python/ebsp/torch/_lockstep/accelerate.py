# SPDX-License-Identifier: Apache-2.0
"""Joins what accelerate has prepared. To accelerate each worker is the only
process, so it neither divides the data nor exchanges gradients."""
from __future__ import annotations

import functools
import sys
from typing import Any, Iterator

from ..._error import Error
from ..._lockstep.run import LockstepRun
from ..._process import Run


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


def rewrap(loader: Any, joined: Any, run: LockstepRun) -> Any:
    """As wrap_like, for a loader of the run."""
    def iterate(self: Any) -> Iterator[Any]:
        if run.epochs.n_skipped > 0:  # it does not count empty epochs
            self.iteration = max(self.iteration, run.epochs.epoch())
        yield from type(loader).__iter__(self)

    if unwrap(loader) is not loader:
        run.passes.fix_lag(1)
    return wrap_like(loader, joined, __iter__=iterate)
