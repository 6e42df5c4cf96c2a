# SPDX-License-Identifier: Apache-2.0
"""Joins what accelerate has prepared. To accelerate each worker is the only
process, so it neither divides the data nor all-reduces gradients."""
from __future__ import annotations

import functools
import sys
import traceback
from typing import Any, Callable, Iterator

from .._error import Error
from .._interface import Run
from . import names, python
from .names import Names, optional, present, wrap


def list_names() -> list[Names]:
    return [
        present(sys.modules["accelerate"],
                "Accelerator.no_sync(self, model) Accelerator._do_sync(self) "
                "Accelerator.backward(...) Accelerator.save_state(...) "
                "Accelerator.save_model(...) "
                "state.GradientState._set_sync_gradients(self, "
                "sync_gradients) "
                "utils.send_to_device(tensor, device, non_blocking) "
                "PartialState.is_main_process "
                "PartialState.is_local_main_process "
                "PartialState.on_main_process(self, function) "
                "optimizer.AcceleratedOptimizer.__setstate__(self, state)"),
        # Without the first, a prepared loader is joined like any other.
        optional("base_dataloader iteration _non_blocking _update_state_dict")]


def _is_prepared(x: Any) -> bool:
    """Also true for what wrap_like makes, which has a subclass."""
    return any(kind.__module__.startswith("accelerate.")
               for kind in type(x).__mro__)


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
    wrap(accelerator, "no_sync", lambda own, self, model: run.no_sync())
    for name in "is_main_process", "is_local_main_process":
        names.assign(state, name, property(lambda self: run.evaluates()))
    wrap(state, "on_main_process",
         lambda own, self, function: _in_lead(run, function))
    names.assign(accelerator, "save_model",
                 _in_lead(run, accelerator.save_model))
    wrap(accelerator, "save_state", functools.partial(_save_state, run))


def watch_preparations(package: Any, on_model: Callable[[Any], None],
                       on_optimizer: Callable[[Any], None],
                       on_loader: Callable[[Any], None]) -> None:
    """The functions get what any Accelerator has prepared."""
    kind = package.Accelerator
    names.watch(kind, "prepare_model", lambda _, x: on_model(x))
    names.watch(kind, "prepare_optimizer", lambda _, x: on_optimizer(x))
    names.watch(kind, "prepare_data_loader", lambda _, x: on_loader(x))


def watch_loops(package: Any, replace: Callable[[Any, bool], Any],
                defer: Callable[..., Iterator[Any]]) -> None:
    """`replace` gives the loader to read in place of a prepared one. It is
    told whether the script resumes a training with it. See readings.py for
    `defer`."""
    def iterate(own: Any, loader: Any) -> Any:
        if (other := replace(loader, False)) is not loader:
            return iter(other)
        if type(loader) is not loaders.DataLoaderShard:
            return own(loader)
        return defer(own(loader), functools.partial(place, loader))

    def skip(own: Any, self: Any, dataloader: Any, *args: Any,
             **options: Any) -> Any:
        return own(self, replace(dataloader, True), *args, **options)

    loaders = package.data_loader
    for kind in loaders.DataLoaderShard, loaders.DataLoaderDispatcher:
        wrap(kind, "__iter__", iterate)
    wrap(package.Accelerator, "skip_first_batches", skip)


def watch_clipping(before: Callable[[], None]) -> None:
    """Accelerate reads the gradients before it calls a function of PyTorch."""
    if package := sys.modules.get("accelerate"):
        names.precede(package.Accelerator, "clip_grad_norm_",
                      lambda _: before())


def add_skipped_steps(is_skipped: Callable[[Any], bool]) -> None:
    """After an overflow accelerate and the Trainer hold their schedules back.
    `is_skipped` tells that of an optimizer in a worker without a scaler."""
    kind = getattr(sys.modules.get("accelerate.optimizer"),
                   "AcceleratedOptimizer", None)
    own: Any = getattr(kind, "step_was_skipped", None)
    if own:
        names.assign(kind, "step_was_skipped", property(
            lambda opt: own.fget(opt) or is_skipped(opt)))


def find_skipped(loader: Any) -> int | None:
    """How many mini-batches the prepared loader drops that is just beginning
    to read this one. skip_first_batches skips a stream in that way."""
    for frame, _ in traceback.walk_stack(sys._getframe()):
        if frame.f_globals.get("__package__") == "accelerate":
            wrapper = python.read_variables(frame).get("self")
            if unwrap(wrapper) is loader:
                return vars(wrapper).get("skip_batches")
    return None


def share_attributes(loader: Any, joined: Any) -> None:
    """The script keeps its own loader, and may set the epoch there."""
    loader.__dict__ = vars(joined)


def _in_lead(run: Run, function: Any) -> Any:
    """A function that does nothing in the other workers."""
    @names.wraps(function)
    def guarded(*args: Any, **options: Any) -> Any:
        return function(*args, **options) if run.evaluates() else None

    return guarded


def _save_state(run: Run, own: Any, accelerator: Any, *args: Any,
                **options: Any) -> Any:
    """The other workers count the checkpoints, so that a new lead gives its
    first one the next number."""
    if run.evaluates():
        return own(accelerator, *args, **options)
    accelerator.project_configuration.iteration += 1
    return None


def wrap_like(loader: Any, inner: Any, **methods: Any) -> Any:
    """Wraps `inner` as `loader` is wrapped. Accelerate's wrapper moves the
    mini-batches to the device, and reads one ahead to know the last."""
    if unwrap(loader) is loader:
        return inner
    kind = type(loader)
    wrapper: Any = object.__new__(type(kind.__name__, (kind,), methods))
    vars(wrapper).update(vars(loader), base_dataloader=inner)
    return wrapper


def rewrap(loader: Any, joined: Any,
           read_windows: Callable[[int], Iterator[Any]] | None) -> Any:
    """As wrap_like, for a loader of the run. With `read_windows` a loop under
    Accelerator.accumulate gets only this worker's mini-batches, whole."""
    if unwrap(loader) is loader:
        return joined
    accumulation = _Accumulation(read_windows) if read_windows else None

    def iterate(self: Any) -> Iterator[Any]:
        if accumulation and accumulation.applies(self):
            yield from as_epoch(self, accumulation.read(self))
        else:
            yield from _allow_empty(self, type(loader).__iter__(self))

    return wrap_like(loader, joined, __iter__=iterate)


def _allow_empty(loader: Any, batches: Iterator[Any]) -> Iterator[Any]:
    """The prepared loader of a stream fails on an epoch without mini-batches.
    A worker has none in the epochs that it skips, and after a stop."""
    try:
        yield from batches
    except ValueError as error:
        if not str(error).startswith("Batch does not contain any data"):
            raise
        loader.end()


def unjoin(loader: Any, find_original: Callable[[Any], Any]) -> Any:
    """Takes the loader of an earlier training out of a prepared one, and keeps
    its count of epochs."""
    inner = unwrap(loader)
    if inner is loader:
        return find_original(loader)
    if find_original(inner) is inner:
        return loader
    kind = next(x for x in type(loader).__mro__ if x.__module__ != __name__)
    plain: Any = object.__new__(kind)
    vars(plain).update(vars(loader), base_dataloader=find_original(inner))
    return plain


# ---- windows: a prepared loader reads ahead, so its work is done here ----

def accumulates(loader: Any) -> bool:
    """Whether it is prepared, and a step takes several of its mini-batches."""
    return unwrap(loader) is not loader and loader.gradient_state.num_steps > 1


def place(loader: Any, batch: Any) -> Any:
    """Moves a mini-batch to the device, if the loader would."""
    if unwrap(loader) is loader or vars(loader).get("device") is None:
        return batch
    return sys.modules["accelerate"].utils.send_to_device(
        batch, loader.device, vars(loader).get("_non_blocking", False))


def as_epoch(loader: Any, items: Iterator[Any]) -> Iterator[Any]:
    """Yields the items while the loader counts an epoch, if it is prepared."""
    if unwrap(loader) is loader:
        yield from items
        return
    loader.begin()
    loader.set_epoch(loader.iteration)
    yield from items
    loader.iteration += 1
    loader.end()


class _Accumulation:
    """Accelerator.accumulate counts the passes to find the last one of a step.
    Here the window tells it."""

    def __init__(self, read_windows: Callable[[int], Iterator[Any]]) -> None:
        self._read_windows = read_windows
        self._window: Any = None
        accelerator = sys.modules["accelerate"].Accelerator
        wrap(accelerator, "_do_sync", self._find_last_pass)
        wrap(accelerator, "backward", self._backward)

    def applies(self, loader: Any) -> bool:
        state = loader.gradient_state
        if not sys.modules["torch"].is_grad_enabled():
            return False
        if not state.sync_with_dataloader:
            raise Error("--mini-batches whole needs steps that end with their "
                        "epoch: leave out sync_with_dataloader=False")
        return accumulates(loader)

    def read(self, loader: Any) -> Iterator[Any]:
        try:
            for window in self._read_windows(loader.gradient_state.num_steps):
                if isinstance(window, list):  # in an epoch that is done
                    loader.end_of_dataloader = True
                    yield place(loader, *window)
                    continue
                self._window = window
                for batch in window:
                    loader.end_of_dataloader = (window.ends_epoch
                                                and not window.n_left)
                    if hasattr(loader, "dl_state_dict"):
                        loader._update_state_dict()
                    yield place(loader, batch)
        finally:
            self._window = None

    def _find_last_pass(self, own: Any, accelerator: Any) -> None:
        if self._window is None:
            own(accelerator)
        else:
            accelerator.gradient_state._set_sync_gradients(
                not self._window.n_left)

    def _backward(self, own: Any, accelerator: Any, *args: Any,
                  **options: Any) -> None:
        """If a member was lost, the step waits for further passes."""
        own(accelerator, *args, **options)
        if self._window is not None and not self._window.n_left:
            self._window.all_reduce()
            self._find_last_pass(own, accelerator)
