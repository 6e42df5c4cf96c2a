# SPDX-License-Identifier: Apache-2.0
"""The strategy with which Lightning runs in lockstep."""
from __future__ import annotations

import contextlib
import fcntl
import functools
import math
import os
import sys
from typing import Any, Iterator

import torch
from lightning.fabric.utilities.data import sized_len
from lightning.pytorch.loggers.utilities import _log_hyperparams
from lightning.pytorch.strategies import SingleDeviceStrategy
from lightning.pytorch.utilities import rank_zero_only

from ... import _process
from ..._error import Error
from ..._lockstep.cuts import Cut
from ..._proof import finding
from .. import _proof
from . import lightning_record, trainers


class Strategy(SingleDeviceStrategy):  # type: ignore[misc]
    """Trains on the first of the Trainer's devices: alone, or as a worker of
    `ebsp run -p balance`."""

    global_rank: int

    def __init__(self) -> None:
        super().__init__()
        self.parallel_devices: list[torch.device] = []  # the Trainer sets them
        self._run: trainers.TrainerRun | None = None
        self._record = trainers.Record(self._describe)
        self._totals: dict[str, Any] = {}  # see lightning_record.add_totals
        self._loader: Any = None  # that trains
        self._joined: Any = None
        self._has_begun = self._has_ended = False
        self._unnumbered: list[Any] = []  # loggers that choose their version
        if not _process.is_alone():
            trainers.check_policy("ebsp.lightning.Strategy")
            self._follow_lead()

    @property
    def root_device(self) -> torch.device:
        return self.parallel_devices[0]

    @property
    def is_global_zero(self) -> bool:
        """Until it has joined, a replacement leaves the files to the others.
        """
        if self._run:
            return self._run.evaluates() or self._run.group.leads
        return _process.is_alone() or (_process.rank() == 0
                                       and os.getenv("EBSP_RESTARTS") == "0")

    def _follow_lead(self) -> None:
        """Loggers write only in the process whose rank is 0. One that takes
        over begins a new version, or it would delete the old lead's logs."""
        rank = 0 if self.is_global_zero else max(_process.rank(), 1)
        takes_over = rank == 0 and self.global_rank != 0
        self.global_rank = rank_zero_only.rank = rank
        if takes_over:
            for logger in self._unnumbered:
                logger._version = None
            if self.lightning_module.trainer.enable_autolog_hparams:
                _log_hyperparams(self.lightning_module.trainer)

    # ---- the start ----

    def setup_environment(self) -> None:
        super().setup_environment()
        trainer = self.lightning_module.trainer
        self._unnumbered += [x for x in trainer.loggers
                             if getattr(x, "_version", 0) is None]
        if not _process.is_alone():
            data = trainer._data_connector
            data.prepare_data = functools.partial(_prepare_in_turn, data)

    def process_dataloader(self, dataloader: Any) -> Any:
        """Lightning may ask before it has the optimizers, so the run is joined
        only when the training begins or the first mini-batch is read."""
        if _process.is_alone() or not self.lightning_module.trainer.training:
            return dataloader
        if self._loader is not None:
            raise Error("ebsp cuts one training loader, in one call of fit: "
                        "do not combine or reload loaders")
        self._loader, read = dataloader, self._read

        class Joined:
            def __iter__(self) -> Iterator[Any]:
                return read()

            def __len__(self) -> int:
                return len(dataloader)

            def __getattr__(self, name: str) -> Any:
                return getattr(dataloader, name)

            def __setattr__(self, name: str, value: Any) -> None:
                setattr(dataloader, name, value)

        return Joined()

    def _read(self) -> Iterator[Any]:
        """Lightning begins a loader without a length before its loop. A
        newcomer begins it again when it has entered."""
        self._join()
        run = self._run
        if self._has_begun or not run or run.group.is_member and not run.state:
            yield from self._joined

    def _join(self) -> None:
        if self._joined is not None:
            return
        if not self.optimizers:
            raise Error("the training loader is read before there is an "
                        "optimizer: return one from configure_optimizers, and "
                        "use estimated_stepping_batches there only with a "
                        "loader that has a length")
        parts = self.lightning_module, self.optimizers, self._loader
        if finding.is_asked():
            self._joined = _proof.join(*parts, "mean")
            return
        self._run, self._joined = trainers.join(*parts, self._record)
        if self._run.group.is_member and not self._run.state:
            lightning_record.agree_on_folders(self.lightning_module.trainer,
                                              self._run.group)
        # Without a length Lightning reads ahead, to know the last mini-batch.
        self._run.passes.fix_lag(int(sized_len(self._loader) is None))

    def on_train_start(self) -> None:
        if self._loader is None:
            return
        self._join()
        self._has_begun = True
        trainer = self.lightning_module.trainer
        loop = trainer.fit_loop
        if self._run:
            for owner, name, method in (
                    (loop, "on_advance_start", self._begin_epoch),
                    (loop, "advance", self._train_epoch),
                    (loop.epoch_loop, "reset", self._find_position)):
                setattr(owner, name, functools.partial(method, self._run,
                                                       getattr(owner, name)))
        else:  # the first epoch of the proof has no end and no validation
            loop.max_batches = trainer.val_check_batch = math.inf
            loop._data_fetcher.length = sys.maxsize
            loop.epoch_loop.max_steps, trainer.limit_val_batches = -1, 0

    # ---- epochs; these three replace methods of Lightning's loops ----

    def _describe(self) -> Any:
        return self._has_begun and lightning_record.describe(
            self.lightning_module.trainer)

    def _begin_epoch(self, run: trainers.TrainerRun, own: Any) -> None:
        """A newcomer begins the run's epoch, with the hooks of its start."""
        trainer = self.lightning_module.trainer
        if run.arrive() and self._record.taken:
            lightning_record.restore(trainer, self._record.taken)
            progress = trainer.fit_loop.epoch_progress
            for count in progress.total, progress.current:
                count.ready = count.started = count.processed
            self._follow_lead()
        if run.over() or run.state and trainer.fit_loop.done:
            raise StopIteration
        own()

    def _find_position(self, run: trainers.TrainerRun, own: Any) -> None:
        """Then it goes to the run's place in this epoch."""
        own()
        trainer, record = self.lightning_module.trainer, self._record.taken
        self._totals = {}
        if run.state and record and not run.state["final"]:
            lightning_record.restore(trainer, record)
            self._totals = record["totals"]
        if run.state and trainer.current_epoch == 0:  # else Lightning does it
            iter(trainer.fit_loop._data_fetcher)

    def _train_epoch(self, run: trainers.TrainerRun, own: Any) -> None:
        loop = self.lightning_module.trainer.fit_loop
        while True:
            with contextlib.suppress(trainers.Left):
                own()
                break
            loop.on_advance_start()
        run.average()
        if run.over():
            raise StopIteration

    def on_train_end(self) -> None:
        if self._run:
            self._record.freeze()
            self._has_ended = True

    def load_checkpoint(self, path: Any, *args: Any, **options: Any) -> Any:
        """Only the lead has written checkpoints, perhaps on another machine.
        """
        if (self._has_ended and not self.is_global_zero
                and not os.path.exists(path)):
            sys.exit()
        return super().load_checkpoint(path, *args, **options)

    # ---- steps ----

    def training_step(self, *args: Any, **options: Any) -> Any:
        if not self._run:
            return super().training_step(*args, **options)
        self._follow_lead()
        module, passes = self.lightning_module, self._run.passes
        cut = passes.pending[-2 if passes.lag and not passes.is_exhausted
                             else -1]
        module.log = functools.partial(_log, self._run, cut, module.log)
        try:
            return super().training_step(*args, **options)
        finally:
            del module.log
            lightning_record.add_totals(module.trainer, self._totals)

    def backward(self, *args: Any, **options: Any) -> Any:
        module = self.lightning_module
        accumulates = (module.automatic_optimization
                       and module.trainer.fit_loop._should_accumulate())
        with _process.no_sync() if accumulates else contextlib.nullcontext():
            return super().backward(*args, **options)

    def on_validation_start(self) -> None:
        if self._run:
            self._run.average()
            self._run.passes.go_away()


def _prepare_in_turn(connector: Any) -> None:
    """Lightning promises prepare_data one process on each machine, because it
    downloads. Here each calls it, but one at a time."""
    with open(__file__, "rb") as lock:
        with contextlib.suppress(OSError):  # a file system may have no locks
            fcntl.flock(lock, fcntl.LOCK_EX)
        type(connector).prepare_data(connector)


def _log(run: trainers.TrainerRun, cut: Cut, log: Any, name: str, value: Any,
         *args: Any, **options: Any) -> None:
    """Logs a mean or a sum over the whole mini-batch instead of the share."""
    weight = {"mean": cut.fraction, torch.mean: cut.fraction,
              "sum": int(cut.count > 0), torch.sum: int(cut.count > 0)}.get(
                  options.get("reduce_fx", "mean"))
    if weight is not None and isinstance(value, (int, float, torch.Tensor)):
        own = value.item() if isinstance(value, torch.Tensor) else value
        value = run.add_up("self.log()", weight, own)
        options["batch_size"] = cut.size
    log(name, value, *args, **options)
