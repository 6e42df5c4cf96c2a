# SPDX-License-Identifier: Apache-2.0
"""The classes of the values in an object of keep=.

A state has only the contents of a module, a generator or a container, which go
into the script's own. If the lead has set such a value after the join, the
script has none. So the state also has a recipe for a blank one.
"""
from __future__ import annotations

import sys
from collections import Counter, OrderedDict, defaultdict
from typing import Any

from .. import _tree
from . import classes
from .forms import FACTORIES
from .values import SCALARS, STATELESS

OF_MODEL = "part of the model"


class Kinds:
    def name(self, x: Any) -> str | None:
        """None if the tree itself tells the class, or that does not matter."""
        if (type(x) in SCALARS or type(x) in (dict, list, tuple)
                or isinstance(x, STATELESS) or _tree.find_array_kind(x)):
            return None
        return type(x).__name__

    def write_recipe(self, x: Any) -> list[Any] | None:
        """The end of the name of a method make_..., and its arguments."""
        kind: type = type(x)
        if kind in (Counter, OrderedDict):
            return [kind.__name__.lower()]
        if kind is defaultdict and x.default_factory in FACTORIES.values():
            return ["defaultdict", x.default_factory.__name__]
        if classes.get_name(kind) == ["numpy.random.mtrand", "RandomState"]:
            return ["random_state"]
        if isinstance(x, (dict, list)) and not classes.read_attributes(x):
            return ["container", *classes.get_name(kind)]
        return None

    def make(self, recipe: list[Any]) -> Any:
        return getattr(self, f"make_{recipe[0]}")(*recipe[1:])

    def make_counter(self) -> Any:
        return Counter()

    def make_ordereddict(self) -> Any:
        return OrderedDict()

    def make_defaultdict(self, factory: str) -> Any:
        return defaultdict(FACTORIES[factory])

    def make_random_state(self) -> Any:
        return sys.modules["numpy"].random.RandomState()

    def make_container(self, module: str, name: str) -> Any:
        kind = classes.find(module, name)
        if not (issubclass(kind, (dict, list))
                and classes.is_plain(kind, ())):
            raise TypeError(name)
        return classes.find_base(kind).__new__(kind)
