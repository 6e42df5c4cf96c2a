# SPDX-License-Identifier: Apache-2.0
"""What ebsp replaces in Lightning's Trainer, and the private names that it
uses."""
from __future__ import annotations

import contextlib
import csv
import functools
import importlib
import math
import os
import sys
from typing import Any, Callable, Iterator

import torch

from ... import _nested, _tree
from ..._patch import names
from ..._patch.names import (Convenience, Names, later, optional, present,
                             wrap, wrapped)

_Function = Callable[..., Any]

_PACKAGES = "lightning.pytorch", "pytorch_lightning"  # with the same code
_RESULT = "trainer.connectors.logger_connector.result"
# Attributes of a module that mean nothing in another process.
OF_THE_PROCESS = ("_metric_attributes",)
# With these options a Trainer or Fabric waits for no other process.
ONE_DEVICE = {"strategy": "auto", "devices": 1, "num_nodes": 1}


def list_names(trainer: Any) -> list[Names]:
    package = find_package(trainer)
    return [
        present(trainer, "_data_connector.prepare_data(...) "
                "_checkpoint_connector._loaded_checkpoint "
                "_checkpoint_connector.dump_checkpoint(weights_only=) "
                "_checkpoint_connector.restore_callbacks() "
                "_checkpoint_connector.restore_datamodule() "
                "_logger_connector._callback_metrics "
                "_logger_connector.reset_results()"),
        present(trainer, "fit_loop.on_advance_start() fit_loop.advance() "
                "fit_loop._combined_loader "
                "fit_loop._data_fetcher fit_loop._should_accumulate() "
                "fit_loop.epoch_progress fit_loop.on_iteration_done() "
                "fit_loop.epoch_loop.reset(...) fit_loop.epoch_loop._results "
                "fit_loop.epoch_loop.val_loop.on_iteration_done()"),
        present(trainer, "fit_loop.epoch_loop.batch_progress "
                "lightning_module._on_before_batch_transfer(batch, "
                "dataloader_idx=) lightning_module._current_fx_name"),
        present(trainer, " ".join(f"_logger_connector.{x}" for x in (
            "log_metrics(metrics, step)", "_logged_metrics",
            "_progress_bar_metrics"))).only_for(Convenience.EVALUATION),
        present(trainer, " ".join(
            f"fit_loop.epoch_loop.val_loop.{x}" for x in (
                "run(...)", "setup_data()", "skip", "on_run_start()",
                "on_run_end()", "batch_progress", "_results", "_has_run",
                "_logged_outputs", "_seen_batches_per_dataloader"))
                ).only_for(Convenience.EVALUATION),
        optional("_metric_attributes _val_check_time_interval"),
        present(package, "loggers.utilities._log_hyperparams(trainer)"
                ).only_for(Convenience.HYPERPARAMETERS),
        present(package, "utilities.data.sized_len(dataloader)"),
        # Early stopping and schedules may act on the totals of an epoch.
        later(package, " ".join(
            f"{_RESULT}._ResultMetric.{name}" for name in (
                "value", "meta", "is_tensor", "has_reset",
                "cumulated_batch_size"))),
        optional("_version")]  # of a logger


def check(trainer: Any) -> None:
    names.check("lightning", list_names(trainer), find_package(trainer))


# ---- the two packages ----

def _list_imported() -> list[Any]:
    return [sys.modules[name] for name in _PACKAGES if name in sys.modules]


def find_package(trainer: Any) -> Any:
    return next(x for x in _list_imported() if isinstance(trainer, x.Trainer))


def guess_package(script: dict[str, Any]) -> Any:
    """The package that is imported. If both are, the global names of the
    script decide."""
    used = {str(x.__name__ if isinstance(x, type(sys)) else x.__module__)
            .partition(".")[0] for x in script.values()
            if isinstance(x, (type, type(sys)))}
    imported = _list_imported() or [importlib.import_module(_PACKAGES[0])]
    return max(imported, key=lambda x: x.__name__.partition(".")[0] in used)


def wrap_trainings(package: Any, wrapper: _Function) -> None:
    wrap(package.Trainer, "fit", wrapper)


def adapt_to_loop(trainer: Any, leads: Callable[[], bool]) -> None:
    """The Trainer joins like any other loop. Only the lead stops early."""
    keep_columns(trainer)
    for name in "on_train_epoch_end", "on_validation_end":
        names.call_only_if(find_package(trainer).callbacks.EarlyStopping, name,
                           leads)


def keep_columns(trainer: Any) -> None:
    """A CSVLogger fails on a file that has columns which it has not logged
    yet. That of another worker, or from before a resume, may have them."""
    def add_columns(logger: Any) -> None:
        # In a worker that does not log, the writer is a dummy without a path.
        with contextlib.suppress(OSError, AttributeError, TypeError):
            writer = logger.experiment
            with open(writer.metrics_file_path, newline="") as file:
                writer.metrics_keys += [x for x in next(csv.reader(file), ())
                                        if x not in writer.metrics_keys]

    names.precede(find_package(trainer).loggers.CSVLogger, "save", add_columns)


@contextlib.contextmanager
def wrapped_tuners(trainer: Any, wrapper: _Function) -> Iterator[None]:
    """Wraps the searches for a learning rate and for a batch size."""
    kinds = find_package(trainer).callbacks
    with wrapped(kinds.LearningRateFinder, "lr_find", wrapper), \
            wrapped(kinds.BatchSizeFinder, "scale_batch_size", wrapper):
        yield


def change_class(strategy: Any, kind: type) -> None:
    """The strategy keeps the plugins that the Trainer has given it."""
    strategy.__class__ = kind


def keep_reduce(strategy: Any) -> None:
    """The method outlasts a change of class. self.log fails if it is another
    one than in the sanity check."""
    strategy.reduce = strategy.reduce


# ---- the loops ----

def count_batches(trainer: Any, loader: Any) -> int | None:
    """None if the loader has no length."""
    n: int | None = find_package(trainer).utilities.data.sized_len(loader)
    return n


def wrap_prepare_data(trainer: Any, wrapper: _Function) -> None:
    connector = trainer._data_connector
    vars(connector).pop("prepare_data", None)  # that of an earlier call
    wrap(connector, "prepare_data", wrapper)


def wrap_epochs(trainer: Any, begin: _Function, reset: _Function,
                train: _Function) -> None:
    """Wraps the start of an epoch, the reset of its counts, and its steps."""
    wrap(trainer.fit_loop, "on_advance_start", begin)
    wrap(trainer.fit_loop.epoch_loop, "reset", reset)
    wrap(trainer.fit_loop, "advance", train)


def make_epoch_endless(trainer: Any) -> None:
    """The epoch then has no validation, either."""
    loop = trainer.fit_loop
    loop.max_batches = trainer.val_check_batch = math.inf
    loop._data_fetcher.length = sys.maxsize
    loop.epoch_loop.max_steps, trainer.limit_val_batches = -1, 0


def begin_epoch_again(trainer: Any) -> None:
    """The epoch that was under way counts as one that has not begun."""
    progress = trainer.fit_loop.epoch_progress
    for count in progress.total, progress.current:
        count.ready = count.started = count.processed


def begin_loader(trainer: Any) -> None:
    iter(trainer.fit_loop._data_fetcher)


def accumulates(trainer: Any) -> bool:
    """Whether no step follows this backward pass."""
    return bool(trainer.fit_loop._should_accumulate())


def count_turns(trainer: Any) -> int:
    """The mini-batches that this epoch has begun."""
    return int(trainer.fit_loop.epoch_loop.batch_progress.current.ready)


def note_counts(trainer: Any) -> Callable[[], None]:
    """Returns what sets the counts within the epoch back to the present ones.
    """
    loop = trainer.fit_loop.epoch_loop
    return functools.partial(loop.load_state_dict, loop.state_dict())


def is_in_mini_batch(trainer: Any) -> bool:
    """True from on_train_batch_start to on_train_batch_end."""
    count = trainer.fit_loop.epoch_loop.batch_progress.current
    return bool(trainer.training and count.ready > count.completed)


def transfer(trainer: Any, batch: Any) -> Any:
    """Does with a mini-batch what the loop does before its hooks."""
    batch = trainer.lightning_module._on_before_batch_transfer(
        trainer.precision_plugin.convert_input(batch), dataloader_idx=0)
    return trainer.strategy.batch_to_device(batch, dataloader_idx=0)


def skip_next_transfer_hook(module: Any) -> None:
    """The next mini-batch has been through on_before_batch_transfer."""
    def skip(batch: Any, *_: Any, **__: Any) -> Any:
        del module._on_before_batch_transfer
        return batch

    module._on_before_batch_transfer = skip


# ---- loggers ----

@contextlib.contextmanager
def in_training_step(module: Any) -> Iterator[None]:
    """In this context `module.log` does what it does in that hook."""
    hook, module._current_fx_name = module._current_fx_name, "training_step"
    try:
        yield
    finally:
        module._current_fx_name = hook


@contextlib.contextmanager
def wrapped_log(module: Any, wrapper: _Function) -> Iterator[None]:
    """In this context `module.log` is the wrapper, which gets the old one."""
    module.log = functools.partial(wrapper, module.log)
    try:
        yield
    finally:
        del module.log


def set_rank(rank: int) -> None:
    """Loggers write only in the process whose rank is 0."""
    for package in _list_imported():
        package.utilities.rank_zero_only.rank = rank


def find_unnumbered_loggers(trainer: Any) -> list[Any]:
    """Those that will choose the number of their version themselves."""
    return [x for x in trainer.loggers if getattr(x, "_version", 0) is None]


def begin_new_version(trainer: Any, loggers: list[Any]) -> None:
    for logger in loggers:
        logger._version = None
    if names.has(Convenience.HYPERPARAMETERS) and getattr(
            trainer, "enable_autolog_hparams", True):
        find_package(trainer).loggers.utilities._log_hyperparams(trainer)


# ---- the record ----
# The counts, metrics and callbacks travel as a checkpoint of Lightning,
# without the model and the optimizers, which the run has already.

def _find_totals(trainer: Any) -> dict[str, Any]:
    """What self.log has gathered for the end of this epoch."""
    results = trainer.fit_loop.epoch_loop._results
    return {name: x for name, x in results.items()
            if x.is_tensor and x.meta.on_epoch and not x.has_reset}


def list_folders(trainer: Any) -> list[str]:
    return [getattr(x, "dirpath", "") for x in trainer.checkpoint_callbacks]


def take_folders(trainer: Any, folders: list[str]) -> None:
    """A worker on the lead's file system would go on with its checkpoints."""
    for callback, folder in zip(trainer.checkpoint_callbacks, folders):
        if folder and os.path.isdir(os.path.dirname(folder)):
            callback.dirpath = folder


# The entries of a checkpoint that every worker has by itself, or from the run.
_OF_EACH_WORKER = ("optimizer_states", "lr_schedulers", "hyper_parameters",
                   "datamodule_hyper_parameters")


def _dump(trainer: Any) -> Any:
    """Leaves out the state of the loader, which may begin it to give one."""
    loop = trainer.fit_loop
    loaders, loop._combined_loader = loop._combined_loader, None
    try:
        return trainer._checkpoint_connector.dump_checkpoint(
            weights_only=False)
    finally:
        loop._combined_loader = loaders


def describe(trainer: Any) -> dict[str, Any]:
    def locate(x: torch.Tensor) -> int:
        """Tensors without an address of their own all count as 0."""
        return x.data_ptr() if x.layout == torch.strided else 0

    model = set(map(locate, _nested.find(
        trainer.lightning_module.state_dict(), torch.is_tensor))) - {0}

    def leave_out(x: Any) -> Any:
        is_known = isinstance(x, torch.Tensor) and locate(x) in model
        return _tree.LEFT_OUT if is_known else x

    checkpoint = _nested.convert(_dump(trainer), leave_out,
                                 lambda x: not isinstance(x, dict))
    weights = checkpoint.get("state_dict", {})
    weights.update({name: _tree.LEFT_OUT for name, x in weights.items()
                    if isinstance(x, torch.Tensor) and not locate(x)})
    return {"checkpoint": {key: _tree.LEFT_OUT if key in _OF_EACH_WORKER else x
                           for key, x in checkpoint.items()},
            "metrics": dict(trainer._logger_connector._callback_metrics),
            "totals": {name: [x.value, getattr(x, "cumulated_batch_size", 0)]
                       for name, x in _find_totals(trainer).items()},
            "folders": list_folders(trainer),
            "stops": trainer.should_stop}


def restore(trainer: Any, record: dict[str, Any]) -> None:
    """Restores all but the totals; see add_totals."""
    checkpoint = _tree.fill_in(record["checkpoint"], _dump(trainer))
    take_folders(trainer, record["folders"])
    connector, loop = trainer._checkpoint_connector, trainer.fit_loop
    connector._loaded_checkpoint = checkpoint
    trainer.lightning_module.on_load_checkpoint(checkpoint)
    connector.restore_datamodule()
    connector.restore_callbacks()
    connector._loaded_checkpoint = {}
    loop.load_state_dict(checkpoint["loops"]["fit_loop"])
    # Lightning would guess where in the loop its checkpoint was taken.
    for x in loop, loop.epoch_loop, loop.epoch_loop.val_loop:
        x.on_iteration_done()
    trainer._logger_connector.reset_results()
    trainer._logger_connector._callback_metrics.update(record["metrics"])
    trainer.should_stop = record["stops"]


def add_totals(trainer: Any, totals: dict[str, Any]) -> None:
    """Moves what the lead had gathered into the totals of this worker, which
    exist only after self.log has been called for them."""
    for name, x in _find_totals(trainer).items() if totals else ():
        if name not in totals:
            continue
        value, n_samples = totals.pop(name)
        adds = x.meta.is_mean_reduction or x.meta.is_sum_reduction
        combine = torch.add if adds else x.meta.reduce_fx
        x.value = combine(x.value, value.to(x.value))
        if x.meta.is_mean_reduction:
            x.cumulated_batch_size = x.cumulated_batch_size + int(n_samples)


# ---- validation ----

def validates_by_clock(trainer: Any) -> bool:
    """Each worker then validates at other steps."""
    return getattr(trainer, "_val_check_time_interval", None) is not None


def wrap_validations(trainer: Any, wrapper: _Function) -> None:
    """Wraps those of `fit`."""
    wrap(trainer.fit_loop.epoch_loop.val_loop, "run", wrapper)


class Validation:
    """One run of the validation loop in three parts, of which a worker may
    skip the second."""

    def __init__(self, trainer: Any, run: _Function) -> None:
        self._trainer, self._run = trainer, run
        self._loop = trainer.fit_loop.epoch_loop.val_loop
        self._connector = trainer._logger_connector
        self._unreset: list[str] = []  # metrics that another worker has logged

    def begin(self) -> bool:
        """Runs the hooks of the start. False if there is nothing to do."""
        with torch.no_grad():
            self._loop.setup_data()
            if not self._loop.skip:
                self._loop.on_run_start()
        return not self._loop.skip

    def list_records(self) -> list[Any]:
        """The dictionaries in which Lightning keeps what the steps log."""
        connector = self._connector
        return [connector._callback_metrics, connector._logged_metrics,
                connector._progress_bar_metrics,
                self._loop._seen_batches_per_dataloader]

    def run_steps(self) -> dict[str, Any]:
        """Returns the rest of what `skip_steps` needs in another worker."""
        loop, logs = self._loop, []

        def log(own: _Function, metrics: Any, step: Any = None) -> None:
            if metrics:
                logs.append((dict(metrics), step))
            own(metrics, step)

        with wrapped(loop, "on_run_start", lambda own: None), \
                wrapped(loop, "on_run_end", lambda own: None), \
                wrapped(self._connector, "log_metrics", log):
            self._run()
        return {"logs": logs, "outputs": loop._logged_outputs,
                "progress": loop.batch_progress.state_dict(),
                "stops": self._trainer.should_stop,
                "metrics": [x.meta.metric_attribute
                            for x in loop._results.values()
                            if not (x.is_tensor or x.has_reset)]}

    def skip_steps(self, record: dict[str, Any]) -> None:
        loop = self._loop
        loop._logged_outputs, loop._has_run = record["outputs"], True
        loop.batch_progress.load_state_dict(record["progress"])
        loop.on_iteration_done()
        self._trainer.should_stop |= record["stops"]
        self._unreset = record["metrics"]
        for metrics, step in record["logs"]:
            self._connector.log_metrics(metrics, step)

    def end(self) -> Any:
        """Runs the hooks of the end, and resets the logged metrics."""
        with torch.no_grad():
            outputs = self._loop.on_run_end()
        for name, module in self._trainer.lightning_module.named_modules():
            if name in self._unreset:
                module.reset()
        return outputs
