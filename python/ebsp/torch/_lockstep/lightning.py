# SPDX-License-Identifier: Apache-2.0
"""The strategy with which Lightning runs in lockstep."""
from __future__ import annotations

import contextlib
import functools
from typing import Any, Iterator

import torch
from lightning.fabric.utilities.data import sized_len
from lightning.pytorch.strategies import SingleDeviceStrategy
from lightning.pytorch.utilities import rank_zero_only

from ... import _process
from ..._error import Error
from ..._lockstep.cuts import Cut
from . import TorchRun, trainers


class Strategy(SingleDeviceStrategy):  # type: ignore[misc]
    """Trains on the first of the Trainer's devices: alone, or as a worker of
    `ebsp run -p balance`."""

    def __init__(self) -> None:
        super().__init__()
        self.parallel_devices: list[torch.device] = []  # the Trainer sets them
        self._run: TorchRun | None = None
        self._has_loader = False
        if not _process.is_alone():
            trainers.check_policy("ebsp.lightning.Strategy")
            self._follow_lead()

    @property
    def root_device(self) -> torch.device:
        return self.parallel_devices[0]

    @property
    def is_global_zero(self) -> bool:
        return _process.evaluates()

    def _follow_lead(self) -> None:
        """Loggers write only in the process whose rank is 0."""
        rank = 0 if self.is_global_zero else max(_process.rank(), 1)
        self.global_rank = rank_zero_only.rank = rank

    def process_dataloader(self, dataloader: Any) -> Any:
        """Lightning may ask before it has the optimizers, so the run is joined
        only when the first mini-batch is read."""
        if _process.is_alone() or not self.lightning_module.trainer.training:
            return dataloader
        if self._has_loader:
            raise Error("ebsp cuts one training loader, in one call of fit: "
                        "do not combine or reload loaders")
        self._has_loader = True

        @functools.cache
        def join() -> Any:
            return self._join(dataloader)

        class Joined:
            def __iter__(self) -> Iterator[Any]:
                yield from join()

            def __len__(self) -> int:
                return len(dataloader)

            def __getattr__(self, name: str) -> Any:
                return getattr(dataloader, name)

            def __setattr__(self, name: str, value: Any) -> None:
                setattr(dataloader, name, value)

        return Joined()

    def _join(self, loader: Any) -> Any:
        if not self.optimizers:
            raise Error("the training loader is read before there is an "
                        "optimizer: return one from configure_optimizers, and "
                        "use estimated_stepping_batches there only with a "
                        "loader that has a length")
        self._run, joined = trainers.start_together(
            self.lightning_module, self.optimizers, loader,
            "trainer.fit(..., ckpt_path=FILE)")
        # Without a length Lightning reads ahead, to know the last mini-batch.
        self._run.passes.fix_lag(int(sized_len(loader) is None))
        return joined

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

    def backward(self, *args: Any, **options: Any) -> Any:
        module = self.lightning_module
        accumulates = (module.automatic_optimization
                       and module.trainer.fit_loop._should_accumulate())
        with _process.no_sync() if accumulates else contextlib.nullcontext():
            return super().backward(*args, **options)

    def on_validation_start(self) -> None:
        if self._run:
            self._run.passes.go_away()


def _log(run: TorchRun, cut: Cut, log: Any, name: str, value: Any, *args: Any,
         **options: Any) -> None:
    """Logs a mean or a sum over the whole mini-batch instead of the share."""
    weight = {"mean": cut.fraction, torch.mean: cut.fraction,
              "sum": int(cut.count > 0), torch.sum: int(cut.count > 0)}.get(
                  options.get("reduce_fx", "mean"))
    if weight is not None and isinstance(value, (int, float, torch.Tensor)):
        own = value.item() if isinstance(value, torch.Tensor) else value
        value = trainers.add_up(run, "self.log()", weight, own)
        options["batch_size"] = cut.size
    log(name, value, *args, **options)
