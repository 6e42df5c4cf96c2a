# SPDX-License-Identifier: Apache-2.0
"""Takes the state of an object apart into a tree, and puts it together again.

Each value comes back as it was, or the script has its own in that place, or it
is named as a *gap*. The tree refers to the arrays, and holds no copy of them.
What is put together shares no memory with the tree.
"""
from __future__ import annotations

import enum
import functools
import io
import logging
import threading
import weakref
from collections import defaultdict
from types import ModuleType
from typing import Any, Callable, Dict, Mapping, NamedTuple

from .. import _objects, _progress, _tree
from .._error import Error
from .._tree import LEFT_OUT, Tagged
from . import classes
from .forms import FORMS

SCALARS = {type(None), bool, int, float, str, bytes, type(LEFT_OUT)}
# These never change, or they serve only their own process.
STATELESS = (int, str, io.IOBase, logging.Logger, ModuleType,
             type(threading.Lock()), type(threading.RLock()))


class Gap(NamedTuple):
    """Something that a state lacks."""

    what: str
    steers: bool  # a worker without it makes other steps
    failure: str = ""  # the error, if an object could not give its state


class OnlyData(Dict[Any, Any]):
    """The objects in this dictionary stay each worker's own, and are no gap.
    """


def _find_named(owner: object) -> set[int]:
    """The ids of the objects that the script's variables name, such as its
    settings. An owner only refers to them, unless it is a mere container."""
    if _tree.find_container(owner):
        return set()
    return {id(x) for variables in _objects.read_frames().values()
            for x in list(variables.values())}


class Saver:
    def __init__(self, owner: object, name: str, gaps: list[Gap],
                 steers: bool = False) -> None:
        """It appends to `gaps`, where the owner of the state has this name."""
        self._owner, self._name = owner, name
        self._gaps, self._steers = gaps, steers
        self._owners: tuple[type, ...] = (type(owner),)
        self.is_of_steps = False  # the values are what an optimizer steps by
        self.is_late = False  # a script that has made no step lacks them
        self.omitted: object = LEFT_OUT  # is left out wherever it occurs
        self._has_objects = True
        # By id, with the value, so that no other one gets that id.
        self._seen: dict[int, tuple[Any, Any]] = {}
        self._open: set[int] = set()  # the containers around a value
        self._key = ""  # the innermost one that is a text

    @functools.cached_property
    def _named(self) -> set[int]:
        return _find_named(self._owner)

    def attempt(self, save: Callable[[], Any]) -> Any:
        """An error leaves out the whole state of the owner."""
        try:
            return save()
        except Exception as error:
            lack = " is missing" if isinstance(error, KeyError) else ""
            self._gaps.append(Gap(f"the state of {self._name}", self._steers,
                                  f"{error}{lack}" or repr(error)))
            return LEFT_OUT

    def save(self, x: Any) -> Any:
        if type(x) in SCALARS:
            return x
        if x is self.omitted:
            return LEFT_OUT
        if type(x) in (dict, list, tuple):
            return self._save_container(x)
        if id(x) in self._seen:
            return Tagged("same", [self._seen[id(x)][1]])
        _progress.count()
        saved = self._save_new(x)
        if isinstance(saved, Tagged) or _tree.find_array_kind(saved):
            self._seen[id(x)] = x, saved
        return saved

    def _save_new(self, x: Any) -> Any:
        kind: type = type(x)
        if _tree.find_array_kind(x):
            is_plain = not (x.dtype.hasobject or x.dtype.names)
            return x if is_plain else self._leave_out(x)
        if isinstance(x, float) and not self.is_late:
            return float(x)
        if x is self._owner:
            return Tagged("owner", [])
        if isinstance(x, enum.Enum):
            return Tagged("enum", [classes.get_name(kind), x.value
                                   if isinstance(x, enum.Flag) else x.name])
        if saved := self._save_form(x):
            return saved
        if self._has_objects and classes.is_plain(kind, self._owners):
            if _tree.find_container(x):
                return self._save_object("object", x,
                                         classes.find_base(kind)(x))
            if self.is_late or id(x) not in self._named:
                return self._save_object("object", x, None)
            return LEFT_OUT
        if container := _tree.find_container(x):
            if container is kind or not self.is_late:
                return self._save_container(x)
        return self._leave_out(x)

    def _save_form(self, x: Any) -> Tagged | None:
        return next((Tagged(tag, self.save(list(form.split(x))))
                     for tag, form in FORMS.items() if form.fits(x)), None)

    def _save_object(self, tag: str, x: Any, content: Any) -> Tagged:
        """Its attributes may lead back to it."""
        saved = Tagged(tag, [classes.get_name(type(x))])
        self._seen[id(x)] = x, saved
        around, self._open = self._open, set()
        saved.fields += self.save([content, classes.read_attributes(x)])
        self._open = around
        return saved

    def _save_container(self, x: Any) -> Any:
        if id(x) in self._open:
            return self._leave_out(x)
        self._open.add(id(x))
        outer_key, had_objects = self._key, self._has_objects
        self._has_objects &= type(x) is not OnlyData
        items: Any = {}
        if isinstance(x, (dict, Mapping)):  # the first test is quicker
            for key, value in x.items():
                self._key = key if isinstance(key, str) else outer_key
                items[self.save(key)] = self.save(value)
        else:
            items = list(map(self.save, x))
        self._key, self._has_objects = outer_key, had_objects
        self._open.remove(id(x))
        return _tree.find_container(x)(items)

    def _has_state(self, x: Any) -> bool:
        return not (callable(x) or isinstance(x, STATELESS))

    def _leave_out(self, x: Any) -> Any:
        if self._has_objects and (self.is_late or self._has_state(x)):
            key = f' "{self._key}"' if self._key else ""
            self._gaps.append(Gap(
                f"the {type(x).__name__}{key} of {self._name}",
                self.is_of_steps))
        return LEFT_OUT


class Loader:
    """A tag is that of a form, or has a method whose name ends with it.

    A state can put what is built into further places. That must not happen to
    the script's functions, or the state could choose what is called. So a tag
    that merely leads to another value is followed anew each time."""

    def __init__(self, owner: object, is_in_place: bool) -> None:
        """With `is_in_place` the script's own arrays and objects take the
        values where they can, so that no memory is needed twice."""
        self._owner, self._is_in_place = owner, is_in_place
        self._owners: tuple[type, ...] = (type(owner),)
        self.n_holes = 0  # values that neither the tree nor the script has
        self._made: dict[int, Any] = {}  # by the id of what is stored
        self._filled: set[int] = set()  # the ids or addresses of own values
        self._find_class = functools.lru_cache(maxsize=None)(classes.find)

    @functools.cached_property
    def _named(self) -> set[int]:
        return _find_named(self._owner)

    def load(self, stored: Any, own: Any = LEFT_OUT) -> Any:
        """`own` is what the script has in this place, if anything."""
        if stored is LEFT_OUT:
            self.n_holes += own is LEFT_OUT
            return own
        if type(stored) in SCALARS:
            return stored
        if isinstance(stored, dict):
            return self._load_mapping(stored, own)
        if _tree.find_container(stored):
            others = iter(own if isinstance(own, (list, tuple)) else ())
            return type(stored)([self.load(x, next(others, LEFT_OUT))
                                 for x in stored])
        if id(stored) in self._made:
            return self._made[id(stored)]
        if not isinstance(stored, Tagged):
            _progress.count()
            x = self._load_array(stored, own)
        elif follow := getattr(self, f"follow_{stored.tag}", None):
            return follow(stored, own)
        else:
            x = getattr(self, f"build_{stored.tag}", self._load_form)(stored,
                                                                      own)
        self._made[id(stored)] = x
        return x

    def _load_mapping(self, stored: dict[Any, Any], own: Any) -> Any:
        others = own if isinstance(own, Mapping) else {}
        items = {key: self.load(x, others.get(key, LEFT_OUT))
                 for key, x in zip(map(self.load, stored), stored.values())
                 if key is not LEFT_OUT}
        return (defaultdict(own.default_factory, items)
                if isinstance(own, defaultdict) else type(stored)(items))

    def _claim(self, key: int) -> bool:
        """The script may have one value where the state has two."""
        is_free = key not in self._filled
        self._filled.add(key)
        return is_free

    def _load_array(self, stored: Any, own: Any) -> Any:
        if (self._is_in_place and type(own) is type(stored)
                and (own.shape, own.dtype) == (stored.shape, stored.dtype)
                and hasattr(own, "flags") and own.flags.writeable
                and self._claim(own.ctypes.data)):
            own[...] = stored
            return own
        return _tree.copy(stored)

    def _load_form(self, stored: Tagged, own: Any) -> Any:
        if not (form := FORMS.get(stored.tag)):
            raise refuse(stored.tag)
        fits = form.fits(own)
        fields = self.load(stored.fields, form.split(own)
                           if fits and _tree.find_container(own) else LEFT_OUT)
        if not (fits and form.update):
            return form.build(*fields)
        form.update(own, *fields)
        return own

    def follow_same(self, stored: Tagged, own: Any) -> Any:
        first, = stored.fields
        return self.load(first() if isinstance(first, weakref.ref) else first,
                         own)

    def build_owner(self, stored: Tagged, own: Any) -> Any:
        return self._owner

    def build_enum(self, stored: Tagged, own: Any) -> Any:
        name, member = stored.fields
        kind = self._find_class(*name)
        if not issubclass(kind, enum.Enum):
            raise refuse(kind.__name__)
        return kind(member) if issubclass(kind, enum.Flag) else kind[member]

    def build_object(self, stored: Tagged, own: Any) -> Any:
        name, content, _ = stored.fields
        kind = self._choose_class(name, own)
        if not classes.is_plain(kind, self._owners):
            raise refuse(kind.__name__)
        if content is None and type(own) is kind and id(own) in self._named:
            return own
        base = classes.find_base(kind)
        if base is tuple:
            x = tuple.__new__(kind, self.load(content, own))
        elif (content is None and self._is_in_place and type(own) is kind
              and self._claim(id(own))):
            x = own
        else:
            x = self._made[id(stored)] = base.__new__(kind)
            if content is not None:
                base.__init__(x, self.load(content, own))
        return self._load_attributes(x, stored, own)

    def _choose_class(self, name: list[str], own: Any) -> Any:
        is_own = classes.get_name(type(own)) == name
        return type(own) if is_own else self._find_class(*name)

    def _load_attributes(self, x: Any, stored: Tagged, own: Any) -> Any:
        """Through an own value of another class, such as a module, a state
        would reach all that the process has."""
        self._made[id(stored)] = x
        attributes = self._load_mapping(
            expect(stored.fields[2], dict),
            type(own) is type(x) and classes.read_attributes(own))
        classes.write_attributes(x, {name: y for name, y in attributes.items()
                                     if y is not LEFT_OUT})
        return x


def expect(x: Any, kind: type) -> Any:
    if not isinstance(x, kind):
        raise refuse(f"{type(x).__name__} in the place of a {kind.__name__}")
    return x


def refuse(what: str) -> Error:
    return _tree.damaged(f"it has a {what}")
