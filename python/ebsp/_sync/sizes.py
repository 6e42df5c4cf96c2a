# SPDX-License-Identifier: Apache-2.0
"""A script that fails on a share of a shape that it never sees alone, or that
computes something else on it.

The worker that finds this tells the coordinator, and from then on one worker
computes each mini-batch. The coordinator repeats that in all results, so it
outlives the workers.
"""
from __future__ import annotations

from .. import _abi
from .._client.whereabouts import name_error
from .._error import exit_now, is_about_shapes
from .._group.group import Group
from .._group.passes import Passes
from .._state.replica import Replica

# Within so many steps all workers start again, so that no sample is trained on
# out of its turn. Later that would cost more than it is worth.
_EARLY_STEPS = 50


class Sizes:
    def __init__(self, group: Group, replica: Replica, passes: Passes) -> None:
        self._group, self._replica, self._passes = group, replica, passes
        self._is_in_time = False  # no share has been computed wrongly
        group.call_on_bad_share(self._follow)

    def blame(self, error: BaseException) -> None:
        """The process ends with this exception. A size that has worked before
        is not to blame, but the padding of other shares' rows may be."""
        group, cut = self._group, self._passes.find_in_hand()
        if not (cut and group.is_active and len(cut.own) != cut.size
                and is_about_shapes(error) and self._is_in_step()
                and (cut.is_padded or group.cutter.has_new_size(cut))
                and not group.cutter.has_stopped_dividing(cut.key)):
            return
        group.warn_of_obstacle(
            f"{name_error(error)} may be because this worker had "
            f"{len(cut.own)} of the {cut.size} samples; from now on one "
            "worker computes each mini-batch: let that line take any share, "
            "as squeeze() with an axis does")
        if not group.cutter.can_hold(cut.size):
            return
        self._report()
        if self._is_early():
            group.client.report(_abi.REPORT_TOO_FAR)

    def forbid_shares(self, is_divided: bool) -> None:
        """The pass under way is wrong for a share. If it `is_divided`, this
        returns only when it is too late to start again."""
        self._is_in_time = not is_divided
        self._report()
        self._follow()

    def _report(self) -> None:
        self._group.client.report(_abi.REPORT_BAD_SHARE,
                                  samples=_abi.RESULT_NO_CUTS)

    def _is_in_step(self) -> bool:
        passes = self._passes
        return not (self._replica.is_evaluating() or passes.ahead.is_exhausted
                    and not (passes.ahead.pending or passes.new))

    def _is_early(self) -> bool:
        return (max(self._replica.steps) < _EARLY_STEPS
                and self._group.can_go_back)

    def _follow(self) -> None:
        if self._is_early() and not self._is_in_time:
            self._group.client.report(_abi.REPORT_TOO_FAR)
            exit_now(1, "ebsp: the script cannot take a share, so all "
                     "start again with whole mini-batches")
