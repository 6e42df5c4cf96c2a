# SPDX-License-Identifier: Apache-2.0
"""What a run in lockstep needs of the script's model."""
from __future__ import annotations

from typing import Any, Mapping, Protocol, Sequence

from .._generators import Generators
from .values import Gap

# This ends the description of a machine that may choose kernels by timing.
COMPILED = " with compiled code"


class Replica(Protocol):
    """The script's model and optimizers. Their values are the tensors of the
    vector, and their state is everything else."""

    generators: Generators
    keep: Sequence[object]  # the further objects that the script has named
    is_in_main_memory: bool
    steps: list[int]  # of each optimizer
    is_trained: bool  # an optimizer had a state when it was joined
    n_trained: int  # the first tensors of the vector; the others are buffers

    @property
    def machine(self) -> str:
        """It differs where rounding may, or ends with COMPILED."""

    def count_step(self, optimizer: int) -> None: ...

    def split(self, address: int) -> list[Any]:
        """The tensors of a vector, as arrays over its memory."""

    def write_values(self) -> None: ...
    def read_values(self, address: int) -> None: ...
    def fingerprint(self) -> int: ...

    def stamp(self) -> object:
        """Is quick, and differs after most changes to the values. It leaves
        out running statistics."""

    def has_statistics(self) -> bool:
        """Whether each pass changes running statistics."""

    def measure_untrained(self) -> dict[str, float]:
        """The norms of the tensors that change although they are not trained.
        """

    def list_values(self) -> list[Any]:
        """The tensors of the vector as the model has them, without a copy."""

    def get_precision(self, values: Any) -> int:
        """The type in which a state has this array."""

    def view_values(self, data: memoryview, precision: int) -> Any:
        """A flat array over these bytes."""

    def take_values(self, values: Mapping[int, Any]) -> None:
        """Copies some tensors into the model."""

    def digest_values(self) -> int:
        """Unlike the fingerprint it also covers buffers, and the order."""

    def find_difference(self, values: Mapping[int, Any],
                        tolerance: float) -> str | None:
        """Names a trained tensor that differs from these by more."""

    def has_scheduler(self) -> bool:
        """Whether the state has an object that may set the rates."""

    def save_kept(self) -> list[Any]:
        """The entry "keep" of `save`."""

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

    def find_mismatches(self, state: Any, is_final: bool) -> list[Gap]:
        """What only the state has after `load`, or only the script."""

    def has_inner_steps(self) -> bool:
        """Whether an optimizer inside a joined one has stepped. SAM's
        second_step does that without a step that counts."""

    def revise_settings(self, state: Any) -> tuple[str, str]:
        """Notes in a checkpoint's state that `load` is to keep the script's
        new settings. Names these, and those that it will still override."""

    def get_rates(self) -> list[Any]: ...
    def set_rates(self, rates: list[Any]) -> None: ...

    def get_scale(self) -> float | None:
        """What a scaler has multiplied the last loss by, if there is one."""

    def take_scales(self, scales: list[float | None]) -> None:
        """Those of all members that have taken part in an all-reduce."""

    def is_evaluating(self) -> bool:
        """Whether the model has left the mode that it is trained in."""

    def wants_gradients(self) -> bool:
        """Whether what the script computes now can have a backward pass."""

    def has_stepped_plateau(self) -> bool:
        """Whether this script has stepped a scheduler that follows a loss."""

    def expect_empty_epoch(self) -> None:
        """The script is about to run an epoch without any step."""
