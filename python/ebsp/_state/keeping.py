# SPDX-License-Identifier: Apache-2.0
"""Saves and restores the objects that a script in lockstep names with `keep=`.
"""
from __future__ import annotations

import contextlib
import enum
import sys
from collections import deque
from typing import Any, Callable, Container, Iterator, MutableMapping, Sequence

from .. import _tree
from .._error import PACKAGE, Error
from .._objects import get_attributes
from .forms import set_random
from .kinds import OF_MODEL, Kinds
from .values import SCALARS, Loader, Saver

# Such keys have the same text in all workers.
_NAMES = str, int, float, bytes, tuple, enum.Enum, type(None)


def _is_tensor(x: Any) -> bool:
    return hasattr(x, "copy_")


def _is_dense(x: Any) -> bool:
    return str(x.layout) == "torch.strided" and not (x.is_nested
                                                     or x.is_quantized)


def _has_floats(x: Any) -> bool:
    return "float" in str(getattr(x, "dtype", ""))


def _save_one(x: Any) -> Any:
    if hasattr(x, "state_dict"):
        return x.state_dict()
    if hasattr(x, "get_state"):  # a random generator
        return x.get_state()
    if isinstance(x, MutableMapping):
        return {key: _save_inner(value) for key, value in x.items()}
    if isinstance(x, list):
        return list(map(_save_inner, x))
    if _is_tensor(x) or hasattr(x, "shape"):
        return x
    if hasattr(x, "__dict__") and not callable(x):
        return _save_one(vars(x))
    raise Error(f"keep= cannot change a {type(x).__name__} in place: put it "
                "into a dictionary, and keep that")


def _gives_state(x: Any) -> bool:
    return hasattr(x, "state_dict") or hasattr(x, "get_state")


def _is_restored_in_place(x: Any) -> bool:
    return (_gives_state(x) or isinstance(x, (MutableMapping, list))
            or bool(getattr(x, "ndim", 0)) or _is_tensor(x))


def _save_inner(x: Any) -> Any:
    return _save_one(x) if _is_restored_in_place(x) else x


def _extend(path: str, key: Any, position: int) -> str:
    return f"{path}[{key if isinstance(key, _NAMES) else position!r}]"


def _walk(x: Any, path: str = "", around: tuple[int, ...] = ()
          ) -> Iterator[tuple[str, Any, Any, Any]]:
    """Yields the path, the container, the key and the value of all that is in
    an object of keep=, except the numbers and texts in sequences."""
    if type(x) in SCALARS or _gives_state(x) or id(x) in around:
        return
    if isinstance(x, (list, tuple, deque)):
        items = [(i, y) for i, y in enumerate(x) if type(y) not in SCALARS]
    else:
        if not isinstance(x, MutableMapping):
            x = {} if path or hasattr(x, "shape") else get_attributes(x)
        items = list(x.items())
    for position, (key, value) in enumerate(items):
        inner = _extend(path, key, position)
        yield inner, x, key, value
        yield from _walk(value, inner, (*around, id(x)))


def _can_take(own: Any, stored: Any) -> bool:
    if _gives_state(own):
        return stored is not None
    if isinstance(own, (MutableMapping, list)):
        return isinstance(stored, list if isinstance(own, list) else dict)
    return (_is_restored_in_place(own)
            and own.shape == getattr(stored, "shape", None)
            and _has_floats(own) == _has_floats(stored))


class Filler:
    """Pours a state into the script's objects, whatever their classes are."""

    def prepare(self, x: Any) -> None:
        """Comes before anything is written into the object."""

    def fill(self, x: Any, stored: Any, path: str = "") -> None:
        if stored is x:
            return
        if hasattr(x, "state_dict"):
            x.load_state_dict(_tree.fill_in(stored, x.state_dict()))
        elif hasattr(x, "get_state"):
            set_random(x, stored)
        elif isinstance(x, MutableMapping):
            self._fill_mapping(x, stored, path)
        elif isinstance(x, list):
            own = [*x, *[None] * len(stored)]
            x[:] = [self._take(own[i], value, _extend(path, i, i))
                    for i, value in enumerate(stored)]
        elif _is_tensor(x):
            (x.data if _is_dense(x) else x).copy_(stored)
        elif hasattr(x, "shape"):
            x[...] = stored
        else:
            self.fill(vars(x), stored, path)

    def _fill_mapping(self, x: Any, stored: Any, path: str) -> None:
        for i, (key, value) in enumerate(stored.items()):
            x[key] = self._take(x.get(key), value, _extend(path, key, i))

    def _take(self, own: Any, stored: Any, path: str) -> Any:
        """Returns the value for the place in which the script has `own`."""
        if stored is own or _is_tensor(stored) and not _is_dense(stored):
            return stored
        if _can_take(own, stored):
            self.fill(own, stored, path)
            return own
        return _tree.fill_in(stored, own)


class _ExactFiller(Filler):
    """Also gives them the classes and the keys that the lead has had."""

    def __init__(self, kinds: Kinds, outline: dict[str, Any],
                 spared: Container[str] | None) -> None:
        """It deletes no key whose path is spared, and with None none at all.
        """
        self._kinds, self._outline, self._spared = kinds, outline, spared

    def _look_up(self, path: str) -> Any:
        return self._outline.get(path, (None, None, False))

    def prepare(self, x: Any) -> None:
        """The best model so far may begin as the model itself."""
        for path, holder, key, value in _walk(x):
            if (self._kinds.name(value) == OF_MODEL != self._look_up(path)[0]
                    and not isinstance(holder, tuple)):
                holder[key] = None

    def _fill_mapping(self, x: Any, stored: Any, path: str) -> None:
        super()._fill_mapping(x, stored, path)
        if self._spared is None or not all(isinstance(key, _NAMES)
                                           for key in (*x, *stored)):
            return
        for key in [key for key in x if key not in stored]:
            if _extend(path, key, 0) not in self._spared:
                del x[key]
        if isinstance(x, dict) and list(x) != list(stored):
            for key in stored:
                x[key] = x.pop(key)

    def _take(self, own: Any, stored: Any, path: str) -> Any:
        name, recipe, gives_state = self._look_up(path)
        if name == "float64" and "numpy" in sys.modules:
            return sys.modules["numpy"].float64(stored)
        if name != self._kinds.name(own) and stored is not own:
            if recipe:
                with contextlib.suppress(Exception):  # see Outlines.compare
                    blank = self._kinds.make(recipe)
                    return super()._take(blank, stored, path)
            if gives_state:
                return own
            own = None
        if type(stored) in (dict, list) and not _can_take(own, stored):
            own = type(stored)()
        return super()._take(own, stored, path)


class Outlines:
    """What a state says about the objects of keep= besides their contents. The
    outline of one has the classes of its values, by their paths."""

    def __init__(self, objects: Sequence[object]) -> None:
        # The paths when this script joined, and when the first of the run did.
        # A key that the run has never had is not one that it has deleted.
        self._own_paths = self._run_paths = {
            i: [path for path, *_ in _walk(x)] for i, x in enumerate(objects)}

    def save(self, objects: Sequence[object], kinds: Kinds) -> dict[str, Any]:
        """Entries of the replica's state."""
        return {"paths": self._run_paths, "outlines": [
            {path: (name, kinds.write_recipe(y), _gives_state(y))
             for path, _, _, y in _walk(x) if (name := kinds.name(y))}
            for x in objects]}

    def pair(self, objects: Sequence[object], kinds: Kinds, state: Any,
             is_early: bool) -> Iterator[tuple[object, Any, Filler]]:
        """Yields each object with its tree. A script that has yet to come to
        the place of the state may need keys that the lead has deleted."""
        self._run_paths = state.get("paths", self._run_paths)
        for i, (x, tree) in enumerate(_pair(objects, state["keep"])):
            spared = None if is_early else (set(self._own_paths.get(i, ()))
                                            - set(self._run_paths.get(i, ())))
            yield x, tree, (_ExactFiller(kinds, state["outlines"][i], spared)
                            if "outlines" in state else Filler())

    @staticmethod
    def compare(objects: Sequence[object], kinds: Kinds,
                state: Any) -> Iterator[str]:
        """Names the values that have not come back with their classes."""
        for x, outline in zip(objects, state.get("outlines", ())):
            own = {path: kinds.name(y) for path, _, _, y in _walk(x)}
            yield from (f"the {name} at {path} of {get_title(x)}"
                        for path, (name, *_) in outline.items()
                        if name not in (own.get(path), "float64"))


def save(objects: Sequence[object]) -> list[Any]:
    return list(map(_save_one, objects))


def _pair(objects: Sequence[object],
          stored: Sequence[Any]) -> Iterator[tuple[object, Any]]:
    if len(objects) != len(stored):
        raise Error(f"keep= names {len(objects)} objects, but the run has "
                    f"{len(stored)}")
    return zip(objects, stored)


def load(objects: Sequence[object], stored: Sequence[Any]) -> None:
    """The objects may keep what they are given."""
    for x, state in _pair(objects, stored):
        Filler().fill(x, state)


def get_title(x: object) -> str:
    """For a message. This package keeps only the records of trainers."""
    is_record = type(x).__module__.startswith(f"{PACKAGE}.")
    return "the trainer" if is_record else f"the {type(x).__name__} in keep="


def take_apart(x: object, saver: Saver) -> Any:
    """Returns the tree for the state of the run."""
    return saver.attempt(lambda: saver.save(_save_one(x)))


def put_together(x: object, tree: Any, filler: Filler,
                 make: Callable[[object, bool], Loader] = Loader) -> None:
    """An object with `load_state_dict` decides itself what it replaces."""
    if tree is not _tree.LEFT_OUT:
        loader = make(x, not hasattr(x, "state_dict"))
        filler.prepare(x)
        filler.fill(x, loader.load(tree, _save_one(x)))
