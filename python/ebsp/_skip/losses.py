# SPDX-License-Identifier: Apache-2.0
"""Compares a worker's losses with those of the lead.

Only the last of these mini-batches has come after a skipped one. The others
show how much the two workers differ anyway, by rounding and by noise.
"""
from __future__ import annotations

import enum
import math
from typing import Mapping, NamedTuple

# Unlike cards or types may round a loss so differently.
_FOREIGN_ROUNDING = 3e-2
_MARGIN = 30  # times the difference in a mini-batch that follows no skip


class Loss(NamedTuple):
    value: float  # without the factor of a gradient scaler
    rounding: float  # of its type
    noise: int  # is equal in workers that have drawn the same random numbers
    arithmetic: str = ""  # is equal in workers that round alike


class Finding(enum.Enum):
    AGREES = enum.auto()
    IS_MISLED = enum.auto()
    IS_UNKNOWN = enum.auto()


def compare(own: Mapping[int, Loss], of_lead: Mapping[int, Loss],
            last: int, has_agreed: bool = False) -> Finding:
    """Both have the losses by the numbers of their mini-batches. Once losses
    have agreed, other noise excuses any difference, and nothing else does."""
    pairs = {batch: (x, of_lead[batch]) for batch, x in own.items()
             if batch in of_lead
             and math.isfinite(x.value - of_lead[batch].value)}
    if last not in pairs:
        return Finding.IS_UNKNOWN
    # A single loss may be near 0 only because its terms cancel.
    size = max(abs(x.value) for pair in pairs.values() for x in pair) or 1
    gaps = {batch: abs(a.value - b.value) / size
            for batch, (a, b) in pairs.items()}
    gap, usual = gaps.pop(last), max(gaps.values(), default=0)
    usual *= not has_agreed
    a, b = pairs.pop(last)
    if gap <= max(a.rounding, b.rounding) and usual <= _FOREIGN_ROUNDING:
        return Finding.AGREES
    is_noisy = a.noise != b.noise
    if gap <= _MARGIN * usual:
        is_hidden = is_noisy or max(gap, usual) > _FOREIGN_ROUNDING
        return Finding.IS_UNKNOWN if is_hidden else Finding.AGREES
    # The earlier losses need not show the whole difference, since a model may
    # begin with an output of zeros.
    if is_noisy or a.arithmetic != b.arithmetic:
        was_noisy = any(x.noise != y.noise for x, y in pairs.values())
        if gap <= _FOREIGN_ROUNDING or is_noisy and (
                has_agreed or not was_noisy):
            return Finding.IS_UNKNOWN
    return Finding.IS_MISLED
