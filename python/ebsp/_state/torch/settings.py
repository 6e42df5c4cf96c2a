# SPDX-License-Identifier: Apache-2.0
"""Finds settings of a script that the checkpoint of a resumed run overrides.

A schedule changes the rate of an optimizer all the time, so the settings are
compared as they were when the two scripts joined.
"""
from __future__ import annotations

from typing import Any, Dict, Iterator

from torch import Tensor
from torch.optim import Optimizer

Settings = Dict[str, Any]

# Options of an optimizer that choose its kernels, and so depend on the device.
OF_THE_DEVICE = "capturable", "foreach", "fused"
# What the schedulers of PyTorch are given, and never change.
_OF_A_SCHEDULER = ("T_0", "T_max", "T_mult", "cooldown", "end_factor",
                   "eta_min", "factor", "gamma", "milestones", "min_lrs",
                   "patience", "power", "start_factor", "step_size",
                   "threshold", "total_iters", "total_steps")
_MOST_NAMED = 4


def _simplify(x: Any) -> Any:
    """A number, or a list of them; None for anything else."""
    if isinstance(x, Tensor) and x.numel() == 1:
        return x.item()
    if isinstance(x, (list, tuple, dict)):
        items = [_simplify(item) for item in x]
        return None if None in items else items
    return x if isinstance(x, (bool, int, float)) else None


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


def _list_differences(own: Settings, run: Settings) -> Iterator[str]:
    for key, x in own.items():
        if x is not None and run.get(key) not in (None, x):
            yield f"{key}={run[key]} in place of {x}"


def compare(pairs: list[tuple[Settings, Settings]]) -> str | None:
    """Each pair has the settings of this script and those of the run."""
    found = list(dict.fromkeys(
        text for own, run in pairs for text in _list_differences(own, run)))
    if not found:
        return None
    key = found[0].partition("=")[0]
    place = (f"scheduler.{key}" if key in _OF_A_SCHEDULER
             else f'opt.param_groups[0]["{key}"]')
    return (f"the checkpoint has {', '.join(found[:_MOST_NAMED])}; set "
            f"`{place} = x` inside the loop")
