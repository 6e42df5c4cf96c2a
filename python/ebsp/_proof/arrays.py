# SPDX-License-Identifier: Apache-2.0
"""The proof for a model that is a dictionary of NumPy arrays."""
from __future__ import annotations

from typing import Any, Mapping

from numpy.typing import NDArray

from .. import _process
from .._checks.comparison import Precision
from .._generators import Generators
from .._substitute import Substitute
from .trials import Trials

Arrays = Mapping[str, NDArray[Any]]

# NumPy has no layers whose rounding could be changed.
_PRECISION = Precision(1e-3, 1e-3, is_measurable=False)


class ArrayTrials(Trials):
    def __init__(self, model: Arrays, reduction: str,
                 has_loader: bool) -> None:
        super().__init__(Generators(), reduction, has_loader)
        self._model = model
        self._start = {name: x.copy() for name, x in model.items()}
        self._has_combined = False  # since the last step

    def combine(self, gradients: Arrays) -> None:
        self._has_combined = True
        copies = {name: x.astype(float) for name, x in gradients.items()}
        self.note_pass(copies, _PRECISION)

    def step(self) -> None:
        """Without `combine` the movement stands for the gradient."""
        if not self._has_combined:
            self.combine({name: self._model[name] - x
                          for name, x in self._start.items()})
        self._has_combined = False
        for name, x in self._start.items():
            self._model[name][...] = x


def join(model: Arrays, whole: Any, reduction: str) -> Any:
    trials = ArrayTrials(model, reduction, whole is not None)
    _process.enter(trials)
    return None if whole is None else Substitute(whole, trials.repeat)
