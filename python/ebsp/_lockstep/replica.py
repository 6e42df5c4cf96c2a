# SPDX-License-Identifier: Apache-2.0
"""What a run in lockstep needs of the script's model, and how the lead gives
that model to others."""
from __future__ import annotations

import contextlib
from time import monotonic_ns
from typing import Any, Callable, Iterator, Protocol, Sequence

from .. import _abi, _tree
from .._generators import Generators
from .group import Group, Result


class Replica(Protocol):
    """The script's model and optimizers. Their values are the tensors of the
    vector, and their state is everything else."""

    generators: Generators
    keep: Sequence[object]  # the further objects that the script has named
    machine: str  # differs where rounding may
    is_in_main_memory: bool
    steps: list[int]  # of each optimizer
    is_trained: bool  # an optimizer had a state when it was joined
    n_trained: int  # the first tensors of the vector; the others are levels

    def count_step(self, optimizer: int) -> None: ...

    def split(self, address: int) -> list[Any]:
        """The tensors of a vector, as arrays over its memory."""

    def write_values(self) -> None: ...
    def read_values(self, address: int) -> None: ...
    def fingerprint(self) -> int: ...

    def measure_untrained(self) -> dict[str, float]:
        """The norms of the tensors that change although they are not trained.
        """

    def find_difference(self, address: int, tolerance: float) -> str | None:
        """Names a tensor that differs from the vector by more."""

    def list_layers(self) -> list[object]:
        """Those whose classes the script has written."""

    def list_kept(self) -> list[object]:
        """The objects that the values and the state cover."""

    def describe_constants(self) -> Any: ...

    def compare_constants(self, descriptions: list[Any]) -> None:
        """Constants that differ among the first members join the state."""

    def save(self, with_gradients: bool = False) -> Any:
        """Its entry "gaps" lists what could not be saved."""

    def try_saving(self) -> tuple[Any, int] | None:
        """What `save` returns, and the bytes of the values. None if there is
        no more to save than at the last call."""

    def load(self, state: Any, may_keep_rates: bool,
             is_early: bool = False) -> None:
        """With `may_keep_rates` the script may have set them meanwhile. With
        `is_early` it may still lack objects, and gets the state again."""

    def compare_settings(self, state: Any) -> str | None:
        """The settings of this script that `load` will override, if any."""

    def get_rates(self) -> list[Any]: ...
    def set_rates(self, rates: list[Any]) -> None: ...

    def get_scale(self) -> float | None:
        """What a scaler has multiplied the last loss by, if there is one."""

    def take_scales(self, scales: list[float | None]) -> None:
        """Those of all members that have taken part in an exchange."""

    def is_evaluating(self) -> bool:
        """Whether the model has left the mode that it is trained in."""

    def wants_gradients(self) -> bool:
        """Whether what the script computes now can have a backward pass."""

    def has_stepped_plateau(self) -> bool:
        """Whether this script has stepped a scheduler that follows a loss."""

    def expect_empty_epoch(self) -> None:
        """The script is about to run an epoch without any step."""


def give(group: Group, replica: Replica, kind: int, what: str,
         save: Callable[[], Any] | None = None, flags: int = 0,
         write: Callable[[], None] | None = None, **fields: Any) -> Result:
    """The lead gives its values, or those that `write` puts into the push, and
    what `save` returns. If it is lost first, the run asks again, and its
    successor does."""
    excuse = ("the run ends without a new checkpoint, because the model is no "
              "longer as joined" if kind == _abi.COLLECT_END
              else "no checkpoint can be taken, so a failure loses the work"
              if flags & _abi.COLLECT_ONLY_SAVES else None)
    if flags & _abi.COLLECT_AGAIN:
        excuse = ("a training ends without a new checkpoint, because the "
                  "model is no longer as joined")
    while True:
        note: list[_tree.Part] = []
        present, began_ns = None, monotonic_ns()
        if group.leads:
            with _tolerating(group, excuse):
                (write or replica.write_values)()
                note = _tree.pack(save()) if save else []
                present = b"\1" * group.client.start.n_tensors
        result = group.call(kind, what, note, flags=flags, present=present,
                            factor=1, weight=1,
                            exchange_ns=monotonic_ns() - began_ns, **fields)
        if (result.flags & _abi.RESULT_STATE or not result.counts
                or not result.flags & _abi.RESULT_WANTS_STATE):
            return result


def give_values_to_all(group: Group, replica: Replica, what: str) -> Result:
    return give(group, replica, _abi.COLLECT_STATE, what,
                flags=_abi.COLLECT_TO_ALL)


@contextlib.contextmanager
def _tolerating(group: Group, excuse: str | None) -> Iterator[None]:
    """After its training a script may do with the model what it likes. And a
    checkpoint that cannot be taken is no reason to end the training."""
    try:
        yield
    except Exception as reason:
        if not excuse:
            raise
        lack = " is missing" if isinstance(reason, KeyError) else ""
        group.warn(f"{excuse}: {reason}{lack}; the files that the script "
                   "saves itself are not affected")
