# SPDX-License-Identifier: Apache-2.0
"""The random generators of a process, saved and set as one."""
from __future__ import annotations

import contextlib
import ctypes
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
    if a is b:
        return True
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
            check_position(state := states["numpy"])
            if not isinstance(state, dict):  # it reads a list much faster
                state = state[0], numpy.asarray(state[1]).tolist(), *state[2:]
            numpy.random.set_state(state)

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


class WatchedGenerators(Generators):
    """For a look in every step. NumPy takes a hundred times longer to give its
    state than its memory takes to compare, and most scripts never draw from
    it. So results share that state, and nothing may change it."""

    _words = b""  # of NumPy's generator, when it had the next
    _state: Any = None

    def save(self) -> dict[str, Any]:
        words = _read_words()
        if words and words == self._words:
            return {"random": random.getstate(), "numpy": self._state}
        states = super().save()
        self._state = states.get("numpy")
        # The words do not show the draw of a normal number that was kept.
        self._words = b"" if words and self._state[3] else words
        return states

    def load(self, states: dict[str, Any]) -> None:
        self._words = b""
        super().load(states)


def _read_words() -> bytes:
    """The words and the position of NumPy's Mersenne Twister, if it uses one.
    """
    if not (module := sys.modules.get("numpy.random")):
        return b""
    bits = getattr(module, "get_bit_generator", object)()  # since NumPy 1.24
    if not isinstance(bits, module.MT19937):
        return b""
    return ctypes.string_at(bits.ctypes.state_address, 4 * _TWISTER_WORDS + 4)
