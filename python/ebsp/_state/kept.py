# SPDX-License-Identifier: Apache-2.0
"""The numbers in the objects of keep= that only the lead changes, such as its
best accuracy. A member that follows a lost lead must go on with them."""
from __future__ import annotations

from typing import Any, Dict, List, MutableMapping, Optional, Sequence

Numbers = List[Dict[str, Optional[float]]]  # by name, for each object


def _find_entries(x: Any) -> MutableMapping[Any, Any]:
    if isinstance(x, MutableMapping):
        return x
    return {} if hasattr(x, "state_dict") else getattr(x, "__dict__", {})


def _read_numbers(entries: MutableMapping[Any, Any]) -> dict[str, Any]:
    """None counts as a number, because it often stands for "none so far"."""
    plain = {name: x.item() if getattr(x, "ndim", None) == 0 else x
             for name, x in entries.items() if isinstance(name, str)}
    return {name: x for name, x in plain.items()
            if x is None or isinstance(x, (int, float))}


class KeptNumbers:
    def __init__(self, objects: Sequence[object]) -> None:
        self._entries = list(map(_find_entries, objects))
        self._is_due = False
        self._own: Numbers = []  # when those of the lead came
        self._of_lead: Numbers = []

    def note_evaluation(self) -> None:
        """The script of the lead is about to do what no other one does."""
        self._is_due = True

    def write(self) -> Numbers | None:
        """What the lead tells the others, once after each evaluation."""
        is_due, self._is_due = self._is_due, False
        return list(map(_read_numbers, self._entries)) if is_due else None

    def read(self, numbers: Numbers) -> None:
        self._own = list(map(_read_numbers, self._entries))
        self._of_lead = numbers

    def take_over(self) -> None:
        """This worker has become the lead. A number that its script has
        changed since the lead told it is its own, such as a running total."""
        for entries, own, lead in zip(self._entries, self._own, self._of_lead):
            now = _read_numbers(entries)
            entries.update({name: x for name, x in lead.items()
                            if now.get(name) == own.get(name) != x})
        self._of_lead = []
