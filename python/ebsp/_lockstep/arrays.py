# SPDX-License-Identifier: Apache-2.0
"""A model in lockstep that is a dictionary of NumPy arrays."""
from __future__ import annotations

import platform
import weakref
from contextlib import suppress
from functools import partial
from typing import Any, Callable, Iterable, Mapping, Sequence, Tuple

import numpy as np
from numpy.typing import NDArray

from .. import _abi, _process, _tree
from .._client.client import Client, Entry
from .._client.needs import tell_needs
from .._data.feeds import Feed, NumberedFeed
from .._data.stream_feed import StreamFeed
from .._digest import digest
from .._error import Error
from .._generators import Generators
from .._group.cuts import Grain
from .._group.events import Data
from .._group.group import Group
from .._patch import names
from .._state import keeping
from .._state.kinds import Kinds
from .._state.values import Gap, Saver
from .._substitute import Substitute
from . import guards
from .run import LockstepRun
from .trainings import end_previous

Arrays = Mapping[str, NDArray[Any]]
Sums = Iterable[Tuple[str, NDArray[Any]]]

_LISTS_AT_ONCE = 64
_STAMPED = 16  # numbers of each array


def view_numbers(data: memoryview, precision: int) -> NDArray[Any]:
    """NumPy lacks bfloat16, so such numbers are converted."""
    if precision == _abi.PRECISION_BFLOAT16:
        bits: NDArray[Any] = np.frombuffer(data, "<u2").astype("<u4") << 16
        return bits.view("<f4")
    return np.frombuffer(
        data, "<f2" if precision == _abi.PRECISION_FLOAT16 else "<f4")


def _scale(x: NDArray[Any], factor: float) -> NDArray[Any]:
    return x if factor == 1 else factor * x


class _Replica:
    """See replica.Replica."""

    def __init__(self, client: Client, model: Arrays,
                 keep: Iterable[object]) -> None:
        self._client, self._model = client, model
        self.keep: Sequence[object] = list(keep)
        self.names = [name for name, array in model.items() if array.size]
        self.generators = Generators()
        self.machine = f"{platform.machine()} {np.__version__}"
        self.is_in_main_memory = True
        self.steps = [0]
        self._outlines = keeping.Outlines(self.keep)
        self.is_trained = self._was_tried = False
        self.n_trained = len(self.names)
        # The model before this step, unless the last has used ebsp.combine.
        self.base: dict[str, NDArray[Any]] = {}

    def count_step(self, optimizer: int) -> None:
        self.steps[optimizer] += 1

    def name_parts(self, address: int) -> dict[str, NDArray[Any]]:
        flat = np.frombuffer(self._client.vector(address), np.float32)
        return {name: flat[part].reshape(shape) for name, (part, shape)
                in zip(self.names, self._client.layout)}

    def split(self, address: int) -> list[Any]:
        return list(self.name_parts(address).values())

    def mark(self) -> None:
        for name in self.names:
            self.base.pop(name, None)
            self.base[name] = self._model[name].copy()

    def take_back_moves(self) -> Arrays:
        """Returns them. The model is then its own base until the next `mark`,
        so that the moves need no further memory."""
        moved = {}
        for name in self.names:
            array = self._model[name]
            old, self.base[name] = self.base[name], array
            moved[name] = array - old
            array[...] = old
        return moved

    def write_values(self) -> None:
        for name, view in self.name_parts(self._client.memory.push).items():
            view[...] = self._model[name]

    def read_values(self, address: int) -> None:
        self.take_values(dict(enumerate(self.split(address))))

    def list_values(self) -> list[Any]:
        return [self._model[name] for name in self.names]

    def get_precision(self, values: Any) -> int:
        return (_abi.PRECISION_FLOAT16 if values.dtype == np.float16
                else _abi.PRECISION_FLOAT32)

    def view_values(self, data: memoryview, precision: int) -> Any:
        return view_numbers(data, precision)

    def take_values(self, values: Mapping[int, Any]) -> None:
        """A number keeps the further digits that it has."""
        for i, view in values.items():
            array = self._model[self.names[i]]
            np.copyto(array, view, where=array.itemsize <= 4
                      or array.astype(np.float32) != view)
        if self.base:
            self.mark()

    def digest_values(self) -> int:
        return self.fingerprint()

    def fingerprint(self) -> int:
        return digest(np.ascontiguousarray(self._model[name], np.float32).data
                      for name in self.names)

    def stamp(self) -> object:
        return [x.flat[::x.size // _STAMPED + 1].tobytes()
                for x in self.list_values()]

    def has_statistics(self) -> bool:
        return False

    def measure_untrained(self) -> dict[str, float]:
        return {}

    def find_difference(self, values: Mapping[int, Any],
                        tolerance: float) -> str | None:
        for i, given in values.items():
            name, view = self.names[i], np.asarray(given, np.float32)
            if (np.linalg.norm(self._model[name] - view)
                    > tolerance * np.linalg.norm(view)):
                return name
        return None

    def has_inner_steps(self) -> bool:
        return False

    def has_scheduler(self) -> bool:
        return False

    def save_kept(self) -> list[Any]:
        return list(self.save()["keep"])

    def describe_constants(self) -> Any:
        return None

    def compare_constants(self, descriptions: list[Any]) -> None:
        """All arrays travel."""

    def save(self, with_gradients: bool = False) -> Any:
        gaps: list[Gap] = []
        kept = [keeping.take_apart(x, Saver(x, keeping.get_title(x), gaps))
                for x in self.keep]
        return {"steps": self.steps, "keep": kept, "gaps": gaps,
                **self._outlines.save(self.keep, Kinds()),
                "combines": not self.base,
                "precise": {name: x for name, x in self._model.items()
                            if x.itemsize > 4}}

    def try_saving(self) -> tuple[Any, int] | None:
        was_tried, self._was_tried = self._was_tried, True
        return None if was_tried else (
            self.save(), sum(x.nbytes for x in self._model.values()))

    def load(self, state: Any, may_keep_rates: bool,
             is_early: bool = False) -> None:
        self.steps = list(state["steps"])
        for kept in self._outlines.pair(self.keep, Kinds(), state, is_early):
            keeping.put_together(*kept)
        for name, array in state["precise"].items():
            self._model[name][...] = array
        self.base.clear()
        if not state.get("combines"):
            self.mark()

    def find_mismatches(self, state: Any, is_final: bool) -> list[Gap]:
        return [Gap(what, False)
                for what in self._outlines.compare(self.keep, Kinds(), state)]

    def revise_settings(self, state: Any) -> tuple[str, str]:
        """The settings are the script's."""
        return "", ""

    def get_rates(self) -> list[Any]:
        return []

    def set_rates(self, rates: list[Any]) -> None:
        """The rates are the script's."""

    def get_scale(self) -> None:
        """Arrays have no scaler."""

    def take_scales(self, scales: list[float | None]) -> None:
        """No other member has one, either."""

    def is_evaluating(self) -> bool:
        return False

    def wants_gradients(self) -> bool:
        return True

    def has_stepped_plateau(self) -> bool:
        return False

    def expect_empty_epoch(self) -> None:
        """Arrays do not mind."""


class ArrayRun(LockstepRun):
    def __init__(self, client: Client, model: Arrays, arrays: _Replica,
                 make_feed: Callable[[Group], Feed] | None,
                 reduction: str) -> None:
        super().__init__(client, arrays, make_feed, reduction,
                         has_optimizer=True)
        self._model, self._arrays = model, arrays
        self._has_combined = False  # since the last step
        arrays.mark()

    def combine(self, gradients: Arrays) -> None:
        self._has_combined = True
        self._arrays.base.clear()
        for name, array in self._add_up(gradients) or ():
            if name not in gradients:
                self.group.fail(f'another worker has a gradient of "{name}", '
                                "and this one has none: pass zeros")
            gradients[name][...] = array

    def step(self) -> None:
        """Without `combine` the workers' movements are averaged. For plain SGD
        that is the same. The all-reduce may first compare the models or hand
        one to a newcomer, so the movement is taken back before it."""
        if not self._has_combined:
            if self.passes.is_in_window and self.group.size > 1:
                self.group.doubt(
                    "a window without ebsp.combine is exact only for plain "
                    "SGD", "ebsp.step() adds up how far the workers have "
                    "moved, so a weight decay counts once for each; call "
                    "ebsp.combine(gradients) before the update")
            if not self._arrays.base:
                self._agree_on_base()
            self._average_moves()
            self._arrays.mark()
        self._has_combined = False
        self.stepping.count_step(0)

    def _average_moves(self) -> None:
        moved = self._arrays.take_back_moves()
        for name, array in self._add_up(moved) or moved.items():
            self._model[name][...] += array

    def _agree_on_base(self) -> None:
        """No copy has the model from before this step, so the lead's model
        stands in for it. The mean of the moves from there gives the same."""
        arrays, group = self._arrays, self.group
        arrays.mark()
        if not self.membership.is_live or self.stepping.are_local:
            return
        found = self.collectives.exchange(
            "a step without ebsp.combine",
            arrays.base if group.leads else None)
        arrays.base.update(next(filter(None, found.values()), {}))
        adds_moves = self.stepping.is_sum or self.passes.is_in_window
        if adds_moves and not all(np.array_equal(x, self._model[name])
                                  for name, x in arrays.base.items()):
            group.differ("only some steps call ebsp.combine",
                         "call it before each update")

    def _add_up(self, arrays: Arrays) -> Sums | None:
        """Returns None if this worker gets no sums."""
        steps = self.stepping
        if not steps.takes_part():
            return None
        if self.windowing and self.windowing.is_in_whole_pass:
            self.group.fail("add up the gradients inside the loop over a "
                            "window, and call ebsp.combine once after it")
        push = self._arrays.name_parts(self.group.client.memory.push)
        for name, array in arrays.items():
            if name not in push or array.shape != push[name].shape:
                raise Error(f'the model has no "{name}" of the shape '
                            f"{array.shape}")
        made = steps.begin_pass()
        steps.end_pass(made)
        self._judge()
        if steps.keeps_gradients():
            factor = steps.keep_gradients(made.scale)
            return [(name, _scale(x, factor) if factor else np.zeros_like(x))
                    for name, x in arrays.items()]
        with steps.reducing():
            for name, array in arrays.items():
                push[name][...] = array
        result = steps.all_reduce(bytes(x in arrays for x in push), made.scale)
        if not any(result.present):
            return None
        total = self._arrays.name_parts(result.sum).items()
        return ((name, _scale(x, result.factor))
                for (name, x), is_there in zip(total, result.present)
                if is_there)

    def _judge(self) -> None:
        if self.passes.is_in_window and self.group.size > 1:
            self.group.judge(_abi.REPORT_UNCHECKED, "a run cannot see how a "
                             "loop of NumPy adds up a window")
        elif self.is_whole():
            self.group.judge(_abi.REPORT_SAME)
        else:
            self.group.judge(
                _abi.REPORT_UNCHECKED, "a run cannot examine a loss of NumPy")

    def no_sync(self) -> Any:
        raise Error("add up the gradients, and call ebsp.combine once")


def join(model: Arrays, whole: Any,
         sample: Callable[[int, int], Iterable[Any]] | None,
         data: Data, epochs: int | None, keep: Iterable[object],
         reduction: str, unit: int, **start: Any) -> Any:
    """`whole` has the mini-batches of the script alone, or is None. If they
    are numbers, `sample` gives them for a seed and an epoch."""
    end_previous()
    client = _process.connect(
        [Entry(name, x.shape) for name, x in model.items() if x.size], epochs,
        lockstep=1, least=unit, **start)
    arrays = _Replica(client, model, keep)
    state = size = sum(x.nbytes for x in model.values())
    with suppress(Exception):  # the first steps say what cannot be kept
        state += sum(part.size for part in _tree.pack(arrays.save()))
    tell_needs(client, state, state, growth=size)

    def make_feed(group: Group) -> Feed:
        if not sample:
            return StreamFeed(group, arrays.generators, whole)
        return NumberedFeed(
            group, arrays.generators, partial(sample, client.memory.seed),
            _LISTS_AT_ONCE, lambda lists: map(np.array, lists), np.array)

    run = ArrayRun(client, model, arrays, None if whole is None else make_feed,
                   reduction)
    run.group.cutter.keep_together(Grain(unit))
    with names.for_training():
        guards.attach(run, has_torch=False)
        run.take_data(data)
        _process.enter(run)
        run.begin()
    if not (run.loop and run.windowing):
        return None
    # The script may keep its mini-batches for longer than its model.
    iterate = weakref.WeakMethod(run.loop.iterate)
    joined = Substitute(whole, lambda x: (iterate() or iter)(x))
    run.offer_windows(joined, partial(run.windowing.read, whole=whole))
    return joined
