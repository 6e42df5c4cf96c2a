# SPDX-License-Identifier: Apache-2.0
"""Values that the lead gives to all workers.

A worker that rests at the end of a run comes to the last lines of its script
only after the lead has ended. So what the lead has broadcast since its last
step travels with the final state, under the line that has made the call.
"""
from __future__ import annotations

from typing import Any

from .. import _abi, _tree
from .._group.group import Group
from .._membership.membership import Membership
from .._script import name_line
from .._state.replica import Replica

_MOST_BYTES = 16 << 20  # in the final state


class Broadcasts:
    def __init__(self, group: Group, replica: Replica,
                 membership: Membership) -> None:
        self._group, self._replica = group, replica
        self._membership = membership
        self._kept: dict[str, list[bytes]] = {}
        self._kept_at: list[int] = []  # the steps
        self._n_bytes = 0

    def exchange(self, x: Any) -> Any:
        """All members call this together."""
        found = self._group.from_lead("broadcast()", lambda: [x],
                                      _abi.COLLECT_BY_USER)
        if self._group.leads:
            self._keep(x)
        if self._group.leads or not found:
            return x
        return _tree.fill_in(found[0], x)

    def recall(self, x: Any) -> Any:
        """For a worker that cannot call the others. It keeps `x` unless it
        rests, and the final state has a value for this line."""
        state = self._membership.state
        if (not state or self._group.is_member
                or not self._membership.has_arrived()):
            return x
        values = state.get("broadcasts", {}).get(name_line())
        return _tree.fill_in(values.pop(0), x) if values else x

    def save(self) -> dict[str, Any]:
        """The entries that the lead adds to the final state."""
        self._forget_older()
        kept = {line: [_tree.unpack(memoryview(x)) for x in values]
                for line, values in self._kept.items()}
        return {"broadcasts": kept} if kept else {}

    def _keep(self, x: Any) -> None:
        """Keeps a copy, because the script may change its value later."""
        self._forget_older()
        parts = _tree.pack(x)
        self._n_bytes += sum(part.size for part in parts)
        if self._n_bytes <= _MOST_BYTES:
            self._kept.setdefault(name_line(), []).append(_tree.join(parts))

    def _forget_older(self) -> None:
        if self._kept_at != self._replica.steps:
            self._kept, self._n_bytes = {}, 0
            self._kept_at = list(self._replica.steps)
