# SPDX-License-Identifier: Apache-2.0
"""The settings in which the script of a resumed run departs from the run.

A schedule changes the rate of an optimizer all the time, so the settings are
compared as they were when the two scripts joined. A new one replaces that of
the checkpoint, unless it gives a state or a schedule its shape.
"""
from __future__ import annotations

import contextlib
import math
from typing import Any, Dict, Iterator

from torch import Tensor
from torch.optim import Optimizer

Settings = Dict[str, Any]
Pairs = list[tuple[Settings, Settings]]

# Options of an optimizer that choose its kernels, and so depend on the device.
OF_THE_DEVICE = "capturable", "foreach", "fused"
# What the schedulers of PyTorch are given, and never change.
_OF_A_SCHEDULER = ("T_0", "T_max", "T_mult", "cooldown", "end_factor",
                   "eta_min", "factor", "gamma", "milestones", "min_lrs",
                   "patience", "power", "start_factor", "step_size",
                   "threshold", "total_iters", "total_steps")
_MOST_NAMED = 4
_ROUNDING = 1e-6  # one script may have a setting as a tensor of float32


def _simplify(x: Any) -> Any:
    """A number, or a list of them; None for anything else."""
    if isinstance(x, Tensor) and x.numel() == 1:
        return x.item()
    if isinstance(x, (list, tuple, dict)):
        items = [_simplify(item) for item in x]
        return None if None in items else items
    return x if isinstance(x, (bool, int, float)) else None


def _list_numbers(x: Any) -> list[Any]:
    """`x` is a result of _simplify."""
    if isinstance(x, list):
        return [number for item in x for number in _list_numbers(item)]
    return [] if x is None else [x]


def _are_close(a: Any, b: Any) -> bool:
    a, b = _list_numbers(a), _list_numbers(b)
    return len(a) == len(b) and all(
        math.isclose(x, y, rel_tol=_ROUNDING) for x, y in zip(a, b))


def read_group(group: dict[str, Any]) -> Settings:
    found = {key: _simplify(x) for key, x in group.items()
             if key not in ("params", *OF_THE_DEVICE)}
    found["lr"] = found.pop("initial_lr", found.get("lr"))
    return found


def read(optimizers: list[Optimizer]) -> list[Settings]:
    return [read_group(x) for opt in optimizers for x in opt.param_groups]


def read_schedulers(states: list[tuple[str, Any]],
                    kind: str) -> list[Settings]:
    """Reads the states whose class has this name."""
    return [{key: _simplify(state.get(key)) for key in _OF_A_SCHEDULER}
            for name, state in states
            if name == kind and isinstance(state, dict) and state]


def _find_differences(own: Settings, run: Settings) -> Iterator[str]:
    return (key for key, x in own.items() if x is not None
            and run.get(key) is not None and not _are_close(x, run[key]))


def revise(own: Settings, run: Settings) -> Settings:
    """The run's settings of a group, with those of the script that can take
    their place. Integers and switches such as amsgrad cannot, and neither can
    a momentum for which the state has no buffers."""
    return run | {
        key: own[key] for key in _find_differences(own, run)
        if float in map(type, _list_numbers([own[key], run[key]]))
        and (key != "momentum" or run[key])}


def describe(pairs: Pairs) -> str:
    """Names where the second of each pair departs from the first."""
    found = dict.fromkeys(f"{key}={second[key]} in place of {first[key]}"
                          for first, second in pairs
                          for key in _find_differences(first, second))
    return ", ".join(list(found)[:_MOST_NAMED])


def write(group: dict[str, Any], key: str, value: Any) -> None:
    """A tensor stays one, because a captured step reads it."""
    old = group.get(key)
    if isinstance(old, Tensor):
        old.fill_(value)
    else:
        group[key] = tuple(value) if isinstance(old, tuple) else value


class Revision:
    """Gives the optimizers and schedulers the new settings of the script, once
    they have loaded a checkpoint. It is made before they do."""

    def __init__(self, pairs: Pairs, schedulers: list[Any]) -> None:
        """`pairs` has the new and the old settings of each group."""
        self._pairs = pairs
        self._before = [(x, dict(vars(x))) for x in schedulers]
        self._moves = [[new[key], old[key]] for new, old in pairs
                       for key in _find_differences(new, old)]

    def apply(self, optimizers: list[Optimizer]) -> None:
        if not self._moves:
            return
        groups = [x for opt in optimizers for x in opt.param_groups]
        for group, (new, old) in zip(groups, self._pairs):
            for key in _find_differences(new, old):
                if key == "lr":
                    self._move_rate(group, new[key], old[key])
                elif key in group:
                    write(group, key, new[key])
        for scheduler, before in self._before:
            loaded = vars(scheduler)
            loaded.update({key: x for key, x in before.items()
                           if self._is_moved(x, loaded.get(key))})
            with contextlib.suppress(AttributeError, TypeError):  # it has none
                scheduler.get_last_lr()[:] = [
                    x["lr"] for x in scheduler.optimizer.param_groups]

    def _is_moved(self, own: Any, loaded: Any) -> bool:
        """Whether an attribute of a scheduler, such as base_lrs, has had a new
        setting where it now has the old one."""
        pairs = zip(*(_list_numbers(_simplify(x)) for x in (own, loaded)))
        return any(_are_close(list(pair), move)
                   for pair in pairs for move in self._moves)

    def _move_rate(self, group: dict[str, Any], new: float,
                   old: float) -> None:
        """The rate stays as far down its schedule as it has come. A script
        without a scheduler may begin at just that rate."""
        rate, floor = float(group["lr"]), self._find_floor(group)
        if "initial_lr" in group:
            write(group, "initial_lr", new)
        elif _are_close(rate, new):
            return
        if _are_close(rate, old):
            write(group, "lr", new)
        elif old > floor:
            write(group, "lr",
                  floor + (rate - floor) * (new - floor) / (old - floor))

    def _find_floor(self, group: dict[str, Any]) -> float:
        """The rate at which a cosine ends, if the group is above it."""
        return max((x.eta_min for x, before in self._before
                    if isinstance(before.get("eta_min"), float)
                    and x.eta_min <= group["lr"]
                    and any(group is own for own in x.optimizer.param_groups)),
                   default=0.0)
