# SPDX-License-Identifier: Apache-2.0
"""A model that is a dictionary of NumPy arrays."""
from __future__ import annotations

import os
import sys
from typing import Any, Iterator, Mapping

import numpy as np
from numpy.typing import NDArray

from . import _process, _sketches
from ._dealt import arrays as _dealt
from ._dealt.run import needs_balance
from ._dealt.sources import Plan
from ._digest import derive_seed, digest
from ._error import Error
from ._group.events import Data
from ._lockstep import arrays as _lockstep
from ._patch import python
from ._proof import arrays as _proof, finding
from ._script import find_caller
from ._state import model_file

Arrays = Mapping[str, NDArray[Any]]

_DEFAULT_SEED = 1  # of a run: so a program sees the same order alone
_PROBES = 64  # samples that workers compare


class _Shuffled:
    """All mini-batches, in another order in each epoch."""

    def __init__(self, samples: int, batch: int) -> None:
        self.samples = _process.positive("samples", samples)
        self._batch = _process.positive("batch", batch)
        self._epoch = 0

    def __len__(self) -> int:
        return -(-self.samples // self._batch)

    def __iter__(self) -> Iterator[Any]:
        self._epoch += 1
        return self.sample(_DEFAULT_SEED, self._epoch - 1)

    def plan(self, seed: int, epoch: int) -> Plan:
        # RandomState draws the same numbers in all releases of NumPy.
        order = np.random.RandomState(seed).permutation(self.samples)
        size = self._batch
        return Plan(lambda i: order[i * size:(i + 1) * size],
                    digest([seed, self.samples, size]))

    def sample(self, seed: int, epoch: int) -> Iterator[Any]:
        plan = self.plan(derive_seed(seed, epoch), epoch)
        return map(plan.indices, range(len(self)))


class _Variables:
    """The script passes only the number of its samples. They are taken to be
    those of its arrays at the call of join that have a row for each."""

    def __init__(self, model: Arrays, samples: int) -> None:
        frame = find_caller(sys._getframe())
        self._frame, self._samples = frame, samples
        self._probes = _sketches.spread(samples, _PROBES)
        self._names = [
            name for name, x in python.read_scope(frame).items()
            if self._has_rows(x)
            and not any(np.may_share_memory(x, w) for w in model.values())]

    def _has_rows(self, x: Any) -> bool:
        return (issubclass(type(x), np.ndarray)
                and x.shape[:1] == (self._samples,))

    def find(self) -> Arrays:
        known = python.read_scope(self._frame)
        return {name: known[name] for name in self._names
                if self._has_rows(known.get(name))}

    def sketch(self) -> tuple[float, ...]:
        arrays = self.find()
        return _sketches.flatten(_sketches.sum_up(
            _sketches.split({name: x[i] for name, x in arrays.items()})
            for i in self._probes))

    def describe(self) -> Data:
        """An array whose rows are all equal has no data, but will record
        something about this worker's shares."""
        self._names = [name for name, x in self.find().items() if len(
            {x[i:i + 1].tobytes() for i in self._probes}) > 1]
        return Data(self.find, self.sketch, self.sketch())


def join(model: Arrays, samples: Any, batch: int | None, epochs: int | None,
         keep: list[object], reduction: str, unit: int) -> Any:
    shuffled = None if batch is None else _Shuffled(samples, batch)
    if _process.is_alone():
        return shuffled or samples
    for name, array in model.items():
        if not (isinstance(array, np.ndarray) and array.dtype.kind == "f"
                and array.flags.writeable):
            raise Error(f'"{name}": expected a writable NumPy array of floats')
    if finding.is_asked():
        if unit > 1:
            finding.give_up("the script keeps groups of samples whole")
        return _proof.join(model, shuffled or samples, reduction)
    if _process.is_lockstep() and shuffled and batch:
        variables = _Variables(model, samples)
        sketch = variables.sketch()  # of all arrays, as stored runs have it
        return _lockstep.join(model, shuffled, shuffled.sample,
                              variables.describe(), epochs, keep, reduction,
                              unit, samples=samples, batch=min(batch, samples),
                              sketch=sketch)
    if _process.is_lockstep():
        return _lockstep.join(model, samples, None, Data(lambda: samples),
                              epochs, keep, reduction, unit)
    if samples is None or keep or reduction != "mean":
        needs_balance("a join without samples, or with keep= or reduction=,")
    if not shuffled:
        return _dealt.join(model, samples, None, epochs)
    return _dealt.join(model, shuffled, shuffled.plan, epochs,
                       batches=len(shuffled), samples=samples,
                       sketch=_Variables(model, samples).sketch())


def combine(gradients: Arrays) -> None:
    run = _process.current()
    if isinstance(run, (_lockstep.ArrayRun, _proof.ArrayTrials)):
        run.combine(gradients)
    elif not _process.is_alone():
        needs_balance("ebsp.combine after ebsp.join")


def load(model: Arrays, run: str | os.PathLike[str]) -> None:
    shapes = {name: array.shape for name, array in model.items()}
    for name, stored in model_file.read(run, shapes).items():
        model[name][...] = _lockstep.view_numbers(*stored).reshape(
            shapes[name])
