# SPDX-License-Identifier: Apache-2.0
"""Optimizers that have others inside, as SAM and Lookahead do."""
from __future__ import annotations

import contextlib
from typing import Any, Iterator

from ..._objects import get_attributes
from ..._patch.pytorch import is_in_step


def _is_optimizer(x: Any) -> bool:
    return hasattr(type(x), "load_state_dict") and hasattr(x, "param_groups")


def list_nested(opt: Any) -> list[Any]:
    """The optimizer itself, and then all that it has inside."""
    found, seen = [opt], {id(opt)}
    for outer in found:
        for key, x in get_attributes(outer).items():
            if key == "state":  # it is large, and has no optimizers
                continue
            for inner in (x.values() if isinstance(x, dict)
                          else x if isinstance(x, (list, tuple)) else [x]):
                if _is_optimizer(inner) and id(inner) not in seen:
                    seen.add(id(inner))
                    found.append(inner)
    return found


def list_states(opt: Any) -> list[dict[Any, Any]]:
    states = (getattr(x, "state", None) for x in list_nested(opt))
    return list({id(x): x for x in states if isinstance(x, dict)}.values())


@contextlib.contextmanager
def keeping_containers(opt: Any) -> Iterator[None]:
    """load_state_dict replaces the groups and the state, which a wrapper, its
    inner optimizer and the script may share. After this context the old
    containers are back in their places, with the new contents. While L-BFGS
    calls its closure, it also holds the state of a parameter."""
    held = dict(opt.state) if is_in_step() else {}
    before = [(x, x.get("param_groups"), x.get("state"))
              for x in map(get_attributes, list_nested(opt))]
    yield
    for attributes, groups, state in before:
        if isinstance(groups, list):
            for group, new in zip(groups, attributes["param_groups"]):
                group.update(new)
            attributes["param_groups"] = groups
        if isinstance(state, dict) and attributes["state"] is not state:
            state.clear()
            state.update(attributes["state"])
            attributes["state"] = state
    for key, old in held.items():
        new = dict(opt.state.get(key, {}))
        old.clear()
        old.update(new)
        opt.state[key] = old
