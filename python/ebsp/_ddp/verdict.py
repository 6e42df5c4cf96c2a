# SPDX-License-Identifier: Apache-2.0
"""Says what unequal shares mean for the verdict.

They give the gradient of torchrun if the loss is a mean over independent
samples. A run cannot test that, so it leaves it to `ebsp check`.
"""
from __future__ import annotations

from typing import Iterable

from torch.nn import Module

from .. import _abi, _process
from .._checks.torch.norms import has_batch_norm
from .._group.group import Group

_PADDING = ("the Trainer's total_flos and num_input_tokens_seen count the "
            "padding of the shares, which is not that under torchrun")


class Verdict:
    def __init__(self, group: Group, models: Iterable[Module]) -> None:
        self._group, self._models = group, models
        self._has_computed_cut = False
        self._padded_to: int | None = None  # a Trainer's last unequal share

    def note_padding(self, length: int) -> None:
        """A Trainer has padded an unequal share to this length. If that
        varies, it is not the length of torchrun's mini-batch, which no rank
        loads."""
        if self._padded_to not in (None, length):
            self._group.warn(_PADDING)
        self._padded_to = length

    def note_cut(self) -> None:
        """A backward pass on an unequal share has begun."""
        if self._has_computed_cut:
            return
        self._has_computed_cut = True
        self._group.judge(_abi.REPORT_UNCHECKED, "a run cannot test whether "
                          "unequal shares change the gradient")
        if not any(map(has_batch_norm, self._models)):
            return
        if _process.get_batch_norm() == "sync":
            self._group.judge(_abi.REPORT_DIFFERENT)  # batch_norm.py says why
        else:
            self._group.differ(
                "BatchNorm normalizes each share by itself", "-p bsp keeps "
                "equal shares, and `--batch-norm sync` spans all ranks")
