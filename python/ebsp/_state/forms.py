# SPDX-License-Identifier: Apache-2.0
"""The values of Python and NumPy that a state has as a list of fields."""
from __future__ import annotations

import datetime
import decimal
import fractions
import operator
import pathlib
import random
import sys
from collections import defaultdict, deque
from typing import Any, Callable, NamedTuple, Sequence

from .._generators import check_position


class Form(NamedTuple):
    fits: Callable[[Any], bool]
    split: Callable[[Any], Sequence[Any]]
    build: Callable[..., Any]  # from the fields
    # Takes the place of `build` if the script has such a value there, and gets
    # that before the fields. The script keeps its value.
    update: Callable[..., object] | None = None


def of_type(kind: type) -> Callable[[Any], bool]:
    return lambda x: type(x) is kind


def _from_attributes(kind: type, *names: str) -> Form:
    return Form(of_type(kind), operator.attrgetter(*names), kind)


def _from_one(kind: type, convert: Callable[[Any], Any]) -> Form:
    return Form(of_type(kind), lambda x: [convert(x)], kind)


def _of_numpy(name: str) -> Callable[[Any], bool]:
    find = operator.attrgetter(name)
    return lambda x: type(x).__module__.startswith("numpy") and isinstance(
        x, find(sys.modules["numpy"]))


def _get_numpy() -> Any:
    import numpy
    return numpy


def set_random(x: Any, state: Any) -> Any:
    """Takes a generator of Python or NumPy, or any object with `set_state`."""
    if any(base.__module__.startswith("numpy.") for base in type(x).__mro__):
        check_position(state)
    if isinstance(x, random.Random):
        x.setstate(state)
    elif hasattr(x, "set_state"):
        x.set_state(state)
    else:
        x.bit_generator.state = state
    return x


def _build_generator(state: Any) -> Any:
    module = _get_numpy().random
    kinds = {x.__name__: x for x in module.BitGenerator.__subclasses__()}
    return set_random(module.Generator(kinds[state["bit_generator"]]()), state)


FACTORIES = {x.__name__: x for x in (dict, float, int, list, set)}

# By the tags that checkpoints have. ebsp.torch adds its own.
FORMS = {
    "complex": _from_attributes(complex, "real", "imag"),
    "range": _from_attributes(range, "start", "stop", "step"),
    "slice": _from_attributes(slice, "start", "stop", "step"),
    "fraction": _from_attributes(fractions.Fraction, "numerator",
                                 "denominator"),
    "timedelta": _from_attributes(datetime.timedelta, "days", "seconds",
                                  "microseconds"),
    "datetime": Form(of_type(datetime.datetime), lambda x: [x.isoformat()],
                     datetime.datetime.fromisoformat),
    "decimal": _from_one(decimal.Decimal, str),
    "bytearray": _from_one(bytearray, bytes),
    "frozenset": _from_one(frozenset, list),
    # A path belongs to its machine.
    "path": Form(lambda x: isinstance(x, pathlib.PurePath), lambda x: [str(x)],
                 pathlib.Path, lambda *_: None),
    "bounded deque": Form(lambda x: type(x) is deque and x.maxlen is not None,
                          lambda x: [list(x), x.maxlen], deque),
    "defaultdict": Form(
        lambda x: (type(x) is defaultdict
                   and x.default_factory in FACTORIES.values()),
        lambda x: [x.default_factory.__name__, dict(x)],
        lambda name, items: defaultdict(FACTORIES[name], items)),
    "random": Form(of_type(random.Random), lambda x: [x.getstate()],
                   lambda state: set_random(random.Random(), state),
                   set_random),
    "numpy scalar": Form(_of_numpy("generic"),
                         lambda x: [_get_numpy().asarray(x)], lambda x: x[()]),
    "numpy dtype": Form(_of_numpy("dtype"), lambda x: [x.str],
                        lambda name: _get_numpy().dtype(name)),
    "numpy generator": Form(_of_numpy("random.Generator"),
                            lambda x: [x.bit_generator.state],
                            _build_generator, set_random),
    "numpy random state": Form(
        _of_numpy("random.RandomState"), lambda x: [x.get_state()],
        lambda state: set_random(_get_numpy().random.RandomState(), state),
        set_random),
}
