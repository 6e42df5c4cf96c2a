# SPDX-License-Identifier: Apache-2.0
"""What a worker does if ebsp has refused its script, or if only the lead can
run a part of it."""
from __future__ import annotations

import contextlib

from .. import _abi, _advice
from .._error import Error, exit_now
from .._whereabouts import name_error
from .following import Following
from .group import Group
from .membership import Membership
from .replica import Replica


class Failure:
    def __init__(self, group: Group, replica: Replica, membership: Membership,
                 following: Following) -> None:
        self._group, self._replica = group, replica
        self._membership, self._following = membership, following

    def settle(self, error: BaseException) -> None:
        """The process ends with this exception."""
        with contextlib.suppress(Error):
            if type(error) is Error:
                self._end_refused()
            elif isinstance(error, Exception):
                self._blame_files(error)

    def _end_refused(self) -> None:
        """Another process would break the same rule. The lead keeps what it
        has trained, though a step may be half made."""
        group = self._group
        group.client.report(_abi.REPORT_HOPELESS)
        if (group.leads and self._membership.is_live
                and any(self._replica.steps)):
            self._membership.give_before_failing("a refusal",
                                                 {"refused": True})

    def _blame_files(self, error: Exception) -> None:
        group = self._group
        if self._following.await_lead():
            group.warn(
                f"{name_error(error)} has ended this worker after the "
                "training: if it needs a file of the lead worker, "
                f"{_advice.leave_to_lead()}")
            exit_now(0, "ebsp: the lead worker has run the rest of the script")
        if group.size > 1 and (clash := _advice.explain_clash(error)):
            group.warn(clash)
