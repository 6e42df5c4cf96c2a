# SPDX-License-Identifier: Apache-2.0
"""Passes mini-batches through the trainer's own `get_batch_samples`.

Alone that method gets a whole window, may change its mini-batches, and counts
their tokens. A worker often learns of its mini-batches one by one, and counts
them a step ahead. So an override is called several times, on copies.
"""
from __future__ import annotations

import copy
import math
from numbers import Real
from typing import Any

from torch import Tensor

from ... import _nested
from ..._objects import is_array, mark
from . import overrides, transformers


def _copy(batch: Any) -> Any:
    return _nested.convert(
        batch, lambda x: copy.deepcopy(x) if is_array(x) else x,
        keeps_mappings=True)


def _is_count(n: Any) -> bool:
    return n is None or isinstance(n, Real) or (isinstance(n, Tensor)
                                                and n.numel() == 1)


class Reader:
    def __init__(self, trainer: Any) -> None:
        """It must be made before ebsp replaces the method."""
        self._trainer, self._own = trainer, trainer.get_batch_samples
        self.keeps_state = transformers.keeps_state_between_passes(trainer)
        # Whether there is an override that may be called again.
        self.repeats = not (self.keeps_state
                            or overrides.is_original(self._own))

    def _call(self, batches: list[Any], device: Any) -> tuple[list[Any], Any]:
        with transformers.without_gathers(self._trainer):
            found, n = self._own(map(_copy, batches), len(batches), device)
        return list(found), n

    def read(self, batches: list[Any]) -> list[Any]:
        """The inputs of the passes that are known when a window begins."""
        device = self._trainer.args.device
        if self.repeats:
            found = batches and self._call(batches, device)[0]
            return found if len(found) == len(batches) else batches
        if overrides.is_original(self._own):
            return batches
        return list(self._own(iter(batches), len(batches), device)[0])

    def read_one(self, batch: Any) -> Any:
        """The inputs of any other pass."""
        return self.read([batch])[0] if self.repeats else batch

    def count_tokens(self, batch: Any, device: Any) -> Any:
        """Those of a mini-batch from the loader. None if the loss does not
        divide by them."""
        if self.repeats and _is_count(n := self._call([batch], device)[1]):
            return n
        return transformers.count_tokens(self._trainer, batch, device)

    def is_separable(self, batches: list[Any]) -> bool:
        """Whether they give the same one by one as they do together."""
        together, total = self._call(batches, "cpu")
        apart, counts = zip(*(self._call([x], "cpu") for x in batches))
        return (all(map(_is_count, [total, *counts]))
                and math.isclose(total or 0, sum(n or 0 for n in counts),
                                 rel_tol=1e-5)
                and _nested.convert([[x] for x in together], mark)
                == _nested.convert(list(apart), mark))
