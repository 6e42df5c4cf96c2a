# SPDX-License-Identifier: Apache-2.0
"""What a worker does when a training or its process ends."""
from __future__ import annotations

import sys
from collections import Counter
from typing import Any, Callable, NoReturn

from .. import _abi, _advice
from .._client.exits import flush_files
from .._collectives.broadcasts import Broadcasts
from .._data.epochs import Epochs
from .._error import exit_now, is_out_of_memory
from .._group.events import Listener
from .._group.group import Group
from .._group.passes import Passes
from .._membership.membership import Membership
from .._membership.states import give_values_to_all
from .._patch import python
from .._process import tells_workers_apart
from .._script import owns_process
from .._state.replica import Replica
from .._sync.local import LocalSteps

_SKIPPED = ("this worker has come late and has skipped the epochs that were "
            "done, which are empty")
_FAILURE = "a failure after the loop"

_samples: Counter[str] = Counter()  # of the trainings that have ended


class Ending:
    def __init__(self, group: Group, replica: Replica, epochs: Epochs,
                 passes: Passes, membership: Membership, local: LocalSteps,
                 broadcasts: Broadcasts, listeners: list[Listener]) -> None:
        self._group, self._replica = group, replica
        self._epochs, self._passes = epochs, passes
        self._membership, self._local = membership, local
        self._broadcasts, self._listeners = broadcasts, listeners
        self._last_generators: Any = None  # when a trainer has ended
        self.lacks_successor: Callable[[], bool] = bool
        group.call_on_summons(self._give_before_failing)

    # ---- the end of a trainer's work ----

    def take_lead_result(self) -> None:
        """All get the weights and the generators that the lead has now. Only
        the lead may have loaded its best model."""
        self._take_lead_result()
        self._membership.last_lines.note_exit()

    def _take_lead_result(self) -> None:
        group, replica = self._group, self._replica
        self._local.average(_abi.COLLECT_LAST)
        self._passes.stopwatch.go_away()
        if group.is_over:  # as it is for a worker that has rested
            state = self._membership.state or {}
            if generators := state.get("last generators"):
                replica.generators.load(generators)
            return
        self._last_generators = replica.generators.save()
        found = group.try_gather("the end of the training", [
            group.size > 1 and replica.fingerprint(), self._last_generators])
        if not found or group.lead not in found:
            return
        replica.generators.load(found[group.lead][1])
        if len({fingerprint for fingerprint, _ in found.values()}) > 1:
            give_values_to_all(group, replica, "the final model")

    def await_lead(self) -> None:
        """Leaves the rest of the script to the lead. Returns if that needs
        this worker again, or if this worker has become the lead."""
        group = self._group
        is_needed = not group.await_lead() and group.is_active
        if not (is_needed or group.leads or group.goes_on):
            self.leave_to_lead()

    def leave_to_lead(self) -> None:
        """Runs no further code of the script, not even under `finally`. Does
        nothing if the process is not the script's own."""
        if not owns_process():
            return
        flush_files()
        if self._group.is_active:
            self.finish()
        for listener in self._listeners:
            listener.on_exit(None)
        python.remove_temporary_files()
        _exit(0, "the lead worker runs the rest of the script")

    # ---- before the run is opened again ----

    def end_training(self) -> None:
        """Returns only if the lead goes on to another training, too."""
        group, membership = self._group, self._membership
        entries = self._describe_end()
        if not group.is_over:
            self._check_trained()
            self._local.average(_abi.COLLECT_LAST)
        if not group.is_member:
            membership.enter()
        if group.leads and membership.state:
            group.judge(_abi.REPORT_UNCHECKED, "the script has gone on from "
                        "the checkpoint of a finished training to another one",
                        can_check=False)
        self._count_samples()
        if group.is_active:
            membership.end({**entries, "goes on": True,
                            "last generators": self._last_generators},
                           _abi.COLLECT_AGAIN)
        self._check_goes_on()

    def end_tensors(self) -> None:
        """The training goes on with further parameters. It is in the middle
        of a step, so there is no state to give."""
        self._local.average()
        while self._group.is_active:  # a new lead is asked once more
            self._group.call(_abi.COLLECT_END, "further parameters",
                             flags=_abi.COLLECT_AGAIN)
        self._check_goes_on()

    def _check_goes_on(self) -> None:
        """A process that is not the script's own only ends the script."""
        if self._group.goes_on:
            return
        text = ("the script ends here, because the run has ended or goes on "
                "without this worker")
        if owns_process():
            _exit(0, text)
        print(f"ebsp: {text}", file=sys.stderr)
        raise SystemExit(0)

    # ---- the end of the process ----

    def finish(self) -> None:
        """The script has come to its end."""
        group, entries = self._group, self._describe_end()
        self._membership.last_lines.settle()
        if group.is_over:
            return
        self._check_trained()
        self._local.average(_abi.COLLECT_LAST)
        if group.is_over:
            return
        if group.leads:
            self._tell_samples()
        if group.is_active and self._membership.state:
            self._local.go_live()
        has_ended = group.is_active and self._membership.end(entries)
        if not (has_ended or group.is_over) and self._epochs.n_skipped > 0:
            _exit_early()

    def _describe_end(self) -> dict[str, Any]:
        """The further entries of a final state."""
        return {**self._broadcasts.save(),
                "changed": self._membership.last_lines.list_changes()}

    def save_work(self) -> None:
        """The script has failed behind its loop. A checkpoint is needed only
        if no member goes on. Members that let the lead go first do, unless
        they cannot succeed it."""
        group = self._group
        if not (self._membership.is_live and self._passes.is_between_steps()
                and self._passes.n_begun):
            return
        if (group.try_gather(_FAILURE, None)
                if group.size == 1 or tells_workers_apart() else
                group.leads and self.lacks_successor() and group.summon()):
            self._give_before_failing()

    def _give_before_failing(self) -> None:
        entries = self._describe_end()
        self._local.average(_abi.COLLECT_LAST)
        self._membership.give_before_failing(_FAILURE, entries)

    def end_refused(self) -> None:
        """Another process would break the same rule. The lead keeps what it
        has trained, though a step may be half made."""
        group = self._group
        group.client.report(_abi.REPORT_HOPELESS)
        if (group.leads and self._membership.is_live
                and any(self._replica.steps)):
            self._membership.give_before_failing("a refusal",
                                                 {"refused": True})

    def explain(self, error: BaseException) -> None:
        """The script has raised an exception."""
        is_empty = isinstance(error,
                              (StopIteration, ZeroDivisionError, NameError))
        if is_out_of_memory(error):
            self._group.client.report(_abi.REPORT_NO_MEMORY,
                                      samples=self._count_in_hand())
        elif is_empty and self._group.is_over:
            _exit(0, "the run was stopped, so the loader is empty")
        elif (is_empty and self._epochs.n_skipped > 0
              and not self._membership.is_live):
            advice = (_advice.OWN_RESUME if _advice.is_unchanged() else
                      "`for epoch in range(ebsp.epoch(), E)` leaves them out")
            print(f"ebsp: {_SKIPPED}; {advice}", file=sys.stderr)

    def _count_in_hand(self) -> int:
        """The share that the script was computing. 0 if it was doing something
        else, such as an evaluation, which no limit makes smaller."""
        passes, replica = self._passes, self._replica
        # Between two passes for one mini-batch some optimizer has not stepped.
        is_in_step = not passes.ahead.is_exhausted and (
            not passes.is_between_steps() or len(set(replica.steps)) > 1)
        if replica.is_evaluating() or not (
                passes.ahead.find_next() or passes.new or is_in_step):
            return 0
        cuts = *passes.ahead.pending, *passes.new, passes.current.cut
        return max((len(cut.own) for cut in cuts if cut), default=0)

    def _check_trained(self) -> None:
        group, passes = self._group, self._passes
        state = self._membership.state
        if state and not state["final"] and self._epochs.n_skipped > 0:
            if group.leads:
                group.client.report(_abi.REPORT_HOPELESS)
            _exit_early()
        if passes.ahead.is_exhausted and passes.ahead.pending and not (
                passes.current.cut or any(self._replica.steps)):
            group.client.report(_abi.REPORT_HOPELESS)
            _exit(1, "the script has made no backward pass: if it leaves out "
                  "short mini-batches, use drop_last=True in place of that "
                  "test, because len(x) is this worker's share")

    def _count_samples(self) -> None:
        cutter = self._group.cutter
        _samples.update(drawn=self._epochs.run.drawn or 0,
                        dropped=cutter.n_dropped + cutter.n_orphans)

    def _tell_samples(self) -> None:
        group = self._group
        self._count_samples()
        if drawn := _samples["drawn"]:
            group.client.tell({"drawn_samples": drawn})
        if n := _samples["dropped"]:
            group.client.tell({"dropped_samples": n})
            group.client.report(_abi.REPORT_UNTRAINED, samples=n)
            group.differ("samples were left out", f"{n} samples that lost "
                         "workers had left behind were not trained on")


def _exit(status: int, text: str) -> NoReturn:
    exit_now(status, f"ebsp: {text}")


def _exit_early() -> NoReturn:
    _exit(1, f"the script has ended with epochs untrained: {_SKIPPED}; if it "
          "begins at an epoch of its own, or stops early there, write "
          "`for epoch in range(ebsp.epoch(), E)`, and put what decides about "
          "the stop into a dictionary that keep= names")
