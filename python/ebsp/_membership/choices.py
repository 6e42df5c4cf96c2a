# SPDX-License-Identifier: Apache-2.0
"""Compares what the workers' scripts have chosen for a training.

A search for hyperparameters may choose differently in each worker. One that
differs from the lead leaves the run, because its script would go on with the
result of a training that it has not asked for. The coordinator compares the
tensors and the size of a mini-batch.
"""
from __future__ import annotations

import sys
import traceback

from .. import _process
from .._group.group import Group
from .._patch import python

Choices = dict[str, float | str]  # by a name that a message can show


def _read_trial() -> Choices:
    """Optuna knows all that a trial has chosen, wherever the script uses it.
    Workers that share its database get different trials."""
    kind = getattr(sys.modules.get("optuna"), "Trial", None)
    for frame, _ in traceback.walk_stack(sys._getframe()) if kind else ():
        for x in python.read_variables(frame).values():
            if type(x) is kind:
                return {**{name: repr(value)
                           for name, value in x.params.items()
                           if isinstance(value, (int, float, str))},
                        "number of the trial": x.number}
    return {}


def find_difference(own: Choices, of_lead: Choices) -> str | None:
    """Names that only one has may come from its device or its versions."""
    return next((f"its {name} is {x}, but the lead worker has {of_lead[name]}"
                 for name, x in own.items()
                 if x == x and of_lead.get(name, x) != x), None)


def compare(group: Group, choices: Choices) -> None:
    """All first members call this. A script that asks for its rank differs on
    purpose."""
    own = {**_read_trial(), **choices}
    found = group.try_gather("the settings of a training", own) or {}
    difference = find_difference(own, found.get(group.lead, own))
    if difference and not _process.has_told_rank():
        group.withdraw(difference)
