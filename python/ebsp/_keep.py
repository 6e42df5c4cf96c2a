# SPDX-License-Identifier: Apache-2.0
"""Saves and restores the objects that a script in lockstep names with `keep=`.
"""
from __future__ import annotations

from typing import Any, Callable, Iterator, MutableMapping, Sequence

from . import _tree
from ._error import PACKAGE, Error
from ._values import Loader, Saver


def _is_tensor(x: Any) -> bool:
    return hasattr(x, "copy_")


def _is_dense(x: Any) -> bool:
    return str(x.layout) == "torch.strided" and not (x.is_nested
                                                     or x.is_quantized)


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


def _is_restored_in_place(x: Any) -> bool:
    return (hasattr(x, "state_dict") or hasattr(x, "get_state")
            or isinstance(x, (MutableMapping, list))
            or bool(getattr(x, "ndim", 0)) or _is_tensor(x))


def _save_inner(x: Any) -> Any:
    return _save_one(x) if _is_restored_in_place(x) else x


def _load_inner(own: Any, stored: Any) -> Any:
    if stored is own or _is_tensor(stored) and not _is_dense(stored):
        return stored
    if (stored is not None and _is_restored_in_place(own)
            and getattr(own, "shape", None) == getattr(stored, "shape", None)
            or hasattr(own, "get_state")):
        _load_one(own, stored)
        return own
    return _tree.fill_in(stored, own)


def _load_one(x: Any, stored: Any) -> None:
    if stored is x:
        return
    if hasattr(x, "state_dict"):
        x.load_state_dict(_tree.fill_in(stored, x.state_dict()))
    elif hasattr(x, "get_state"):
        x.set_state(stored)
    elif isinstance(x, MutableMapping):
        x.update({key: _load_inner(x.get(key), value)
                  for key, value in stored.items()})
    elif isinstance(x, list):
        own = [*x, *[None] * len(stored)]
        x[:] = list(map(_load_inner, own, stored))
    elif _is_tensor(x):
        (x.data if _is_dense(x) else x).copy_(stored)
    elif hasattr(x, "shape"):
        x[...] = stored
    else:
        _load_one(vars(x), stored)


def save(objects: Sequence[object]) -> list[Any]:
    return list(map(_save_one, objects))


def pair(objects: Sequence[object],
         stored: Sequence[Any]) -> Iterator[tuple[object, Any]]:
    if len(objects) != len(stored):
        raise Error(f"keep= names {len(objects)} objects, but the run has "
                    f"{len(stored)}")
    return zip(objects, stored)


def load(objects: Sequence[object], stored: Sequence[Any]) -> None:
    """The objects may keep what they are given."""
    for x, state in pair(objects, stored):
        _load_one(x, state)


def get_title(x: object) -> str:
    """For a message. This package keeps only the records of trainers."""
    is_record = type(x).__module__.startswith(f"{PACKAGE}.")
    return "the trainer" if is_record else f"the {type(x).__name__} in keep="


def take_apart(x: object, saver: Saver) -> Any:
    """Returns the tree for the state of the run."""
    return saver.attempt(lambda: saver.save(_save_one(x)))


def put_together(x: object, tree: Any,
                 make: Callable[[object, bool], Loader] = Loader) -> None:
    """An object with `load_state_dict` decides itself what it replaces."""
    if tree is not _tree.LEFT_OUT:
        loader = make(x, not hasattr(x, "state_dict"))
        _load_one(x, loader.load(tree, _save_one(x)))
