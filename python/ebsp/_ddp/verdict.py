# SPDX-License-Identifier: Apache-2.0
"""Finds out whether unequal shares give the gradient of torchrun.

The first backward passes are watched while the shares are still equal, so a
loss that needs equal ones keeps them. graph.Schedule chooses further passes.
"""
from __future__ import annotations

import functools
from typing import Any, Iterable

from torch import Tensor
from torch.nn import Module

from .. import _abi, _advice, _nested, _process
from .._checks.comparison import CERTAIN, Cause
from .._checks.torch.graph import Schedule, Watch
from .._checks.torch.noise import Noise
from .._checks.torch.norms import has_batch_norm
from .._data.torch.generators import TorchGenerators
from .._group.group import Group
from .._patch import names
from .._state.torch.table import list_devices
from .reading import Batch, Reading
from .shares import Divider

_PADDING = ("the Trainer's total_flos and num_input_tokens_seen count the "
            "padding of the shares, which is not that under torchrun")


class Verdict:
    def __init__(self, group: Group, divider: Divider,
                 models: Iterable[Module]) -> None:
        self._group, self._divider, self._models = group, divider, models
        self._schedule = Schedule()
        self._has_computed_cut = self._has_examined_cut = False
        self._has_gathered = False  # since the last forward pass began
        self._counts_tokens = False  # of all ranks, which hooks.py weighs
        self._padded_to: int | None = None  # a Trainer's last unequal share

    @functools.cached_property
    def _noise(self) -> Noise:
        """Is made at the first pass, when the models are on their device."""
        return Noise(TorchGenerators((), list_devices(
            x for model in self._models for x in model.parameters())))

    # ---- the forward pass ----

    def begin_forward(self) -> None:
        self._has_gathered = False

    def note_gather(self) -> None:
        self._has_gathered = True

    def note_tokens(self) -> None:
        self._counts_tokens = True

    def note_padding(self, length: int) -> None:
        """A Trainer has padded an unequal share to this length. If that
        varies, it is not the length of torchrun's mini-batch, which no rank
        loads."""
        if self._padded_to not in (None, length):
            self._group.warn(_PADDING)
        self._padded_to = length

    # ---- the backward pass ----

    def examine(self, losses: Any, batch: Batch) -> None:
        """Comes before a pass on these samples."""
        n = len(batch.rows)
        if n < 2 or not self._schedule.takes(n, batch.is_cut):
            return
        if batch.is_cut:
            self._has_examined_cut = True
            self._group.count_watched()
            if self._has_gathered:
                self._blame(Cause.GATHERS)
        Watch(_nested.find(losses, lambda x: isinstance(x, Tensor)), n,
              batch.size * self._group.size,
              lambda cause: self._take(cause, batch.is_cut))

    def note_pass(self, reading: Reading, batch: Batch) -> None:
        """A pass on these samples has begun."""
        if self._noise.is_looking:
            self._noise.look(self._models, reading.loader, reading)
            if self._has_computed_cut:
                self._name_noise()
        if batch.is_cut and not self._has_computed_cut:
            self._note_first_cut()

    def _name_noise(self) -> None:
        for source in self._noise.sources:
            self._group.judge(_abi.REPORT_SAME, source)

    def _note_first_cut(self) -> None:
        self._has_computed_cut = True
        self._group.judge(_abi.REPORT_SAME, names.describe_untested())
        self._name_noise()
        if not self._has_examined_cut:
            self._group.judge(_abi.REPORT_UNCHECKED, "ebsp cannot find the "
                              "samples of a share in the inputs of the model")
        if not any(map(has_batch_norm, self._models)):
            return
        if _process.get_batch_norm() == "sync":
            self._group.judge(_abi.REPORT_DIFFERENT)  # batch_norm.py says why
        else:
            self._group.differ(
                "BatchNorm normalizes each share by itself", "-p bsp keeps "
                "equal shares, and `--batch-norm sync` spans all ranks")

    def _blame(self, cause: Cause) -> None:
        if cause in CERTAIN:
            self._group.differ(cause.value, _advice.EQUAL_SHARES)
        else:
            self._group.judge(_abi.REPORT_UNCHECKED, cause.value)

    def _take(self, cause: Cause, is_cut: bool) -> None:
        if self._counts_tokens and cause in (Cause.TOKEN_MEAN, Cause.FACTOR):
            return
        if cause in CERTAIN:
            self._divider.prefer_equal(cause.value)
        if is_cut:
            self._blame(cause)
