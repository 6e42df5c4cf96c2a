# SPDX-License-Identifier: Apache-2.0
"""The random generators of a process, saved and set as one."""
from __future__ import annotations

import contextlib
import random
import sys
from typing import Any, Dict, Iterator, Sequence

from ._digest import derive_seed, digest
from ._tree import damaged

States = Dict[str, Any]  # of Generators.save, or some of them
_TWISTER_WORDS = 624  # in the state of a Mersenne Twister


def check_position(state: Any) -> None:
    """NumPy would read a generator's buffer at any position that it is given.
    """
    if not isinstance(state, dict):  # the older form of a RandomState
        state = {"state": {"pos": state[2]}}
    if not (0 <= state["state"].get("pos", 0) <= _TWISTER_WORDS
            and state.get("buffer_pos", 0) >= 0):
        raise damaged("a random generator is at an impossible position")


def are_equal(a: Any, b: Any) -> bool:
    """Compares two results of Generators.save."""
    if isinstance(a, dict):
        return all(are_equal(a[key], b[key]) for key in a if key in b)
    if isinstance(a, tuple) and a and type(a[0]) is int:  # Python's state
        return bool(a == b)
    if isinstance(a, (list, tuple)):
        return all(map(are_equal, a, b))
    return bool(a.shape == b.shape and (a == b).all() if hasattr(a, "shape")
                else a == b)


class Generators:
    """Those of Python and NumPy. ebsp.torch adds its own."""

    objects: Sequence[Any] = ()  # those that a script may hold

    def save(self) -> dict[str, Any]:
        states: dict[str, Any] = {"random": random.getstate()}
        if numpy := sys.modules.get("numpy"):
            states["numpy"] = numpy.random.get_state()
        return states

    def load(self, states: dict[str, Any]) -> None:
        random.setstate(states["random"])
        if "numpy" in states and (numpy := sys.modules.get("numpy")):
            check_position(states["numpy"])
            numpy.random.set_state(states["numpy"])

    def seed(self, seed: int) -> None:
        random.seed(seed)
        if numpy := sys.modules.get("numpy"):
            numpy.random.seed(seed)

    def describe_seeds(self) -> int:
        """A hash that differs between processes with different seeds."""
        return digest(Generators.save(self).values())

    def diverge(self, *numbers: int) -> None:
        """Takes a seed that follows from the present one and the numbers."""
        self.seed(derive_seed(random.getrandbits(64), *numbers))

    @contextlib.contextmanager
    def swapped(self, states: dict[str, Any]) -> Iterator[None]:
        """Draws from `states`, which advance, and then goes on as before."""
        own = self.save()
        self.load(states)
        try:
            yield
        finally:
            states.update(self.save())
            self.load(own)
