# SPDX-License-Identifier: Apache-2.0
"""How a worker becomes a member, and how the lead gives it the state."""
from __future__ import annotations

from typing import Any, Callable, ContextManager

from .. import _abi, _advice, _progress, _tree
from .._client.exits import flush_files
from .._data.draws import Draws
from .._data.epochs import Epochs, Progress
from .._data.feeds import Feed
from .._data.stream_feed import StreamFeed
from .._error import Error, exit_now
from .._group.cuts import make_key
from .._group.events import Listener
from .._group.group import Group, Result
from .._group.passes import Passes
from .._state.replica import Replica
from .choices import Choices, compare
from .drift import Drift
from .fast_forward import FastForward
from .last_lines import LastLines
from .metadata import read_progress
from .rescue import Rescue
from .states import (Values, give, give_rest_to_all, give_values_to_all,
                     hashing, take)
from .unsaved import Unsaved

_MOST_ASTRAY = 3  # times that a newcomer falls out of step before it gives up
_CONSTANTS_IN_CALL = 40_000  # each takes about 500 bytes of a note's 64 MiB


def compare_models(group: Group, replica: Replica) -> bool:
    """Lets the replica compare any number of constants with those of the other
    members. Returns whether all have the same values."""
    with hashing(group):
        values = replica.digest_values()
    left = list((replica.describe_constants() or {}).items())
    while True:
        piece, left = left[:_CONSTANTS_IN_CALL], left[_CONSTANTS_IN_CALL:]
        pieces, digests, n_left = zip(*group.gather(
            "ebsp.join", [dict(piece), values, len(left)]).values())
        replica.compare_constants(list(pieces))
        if not any(n_left):
            return len(set(digests)) == 1


class Membership:
    """A worker is *live* when its script is where the members are. A newcomer
    may have the state before that, while its script skips epochs; it takes the
    state once more when it gets there."""

    def __init__(self, group: Group, replica: Replica, epochs: Epochs,
                 passes: Passes, feed: Feed | None,
                 listeners: list[Listener]) -> None:
        self._group, self._replica, self._listeners = group, replica, listeners
        self._epochs, self._passes, self._feed = epochs, passes, feed
        self.stream = stream = feed if isinstance(feed, StreamFeed) else None
        self._fast_forward = stream and FastForward(group, epochs, stream)
        self._drift = Drift(group, replica)
        self._unsaved = Unsaved(group, replica)
        self.draws = Draws(group, replica.generators, epochs, feed)
        self.last_lines = LastLines(group, replica, epochs, self._reload)
        self.rescue = Rescue(group, replica, epochs, passes, self.draws,
                             self._describe_place, self._save)
        self.state: dict[str, Any] | None = None  # to be taken when it is live
        self._values: Values = {}  # and these with it
        self._n_tensors = 0  # in both
        self.has_gone_live = False  # since it last got a state
        self.is_founder = False  # it has been a member since the run began
        self._n_astray = 0
        self.is_resumed = False  # its last state came from a checkpoint
        # The script had gone on to its next training before the resume.
        self.repeats_training = False
        self._replays = self._is_in_replay = False
        self._save_rest: Callable[[], dict[str, Any]] = dict
        # Tells whether a replay has left the script with false variables.
        self.is_misled: Callable[[], bool] | None = None

    @property
    def is_live(self) -> bool:
        return self.has_gone_live and self._group.is_active

    def expect_trainer(self) -> None:
        self._unsaved.expect_trainer()
        self.last_lines.expect_trainer()

    def expect_replay(self, save_rest: Callable[[], dict[str, Any]],
                      is_misled: Callable[[], bool]) -> None:
        """The script repeats the steps that are done, which rebuilds its
        variables. Until then it gets only the values of a state, because its
        schedulers would run past their end. `save_rest` adds to a state."""
        self._replays, self._save_rest = True, save_rest
        self.is_misled = is_misled
        self.draws.stay_together()
        self._drift.spare_script()

    def note_replay(self, is_on: bool) -> None:
        self._is_in_replay = is_on

    def has_arrived(self) -> bool:
        """False while the script skips epochs to get to its state."""
        return not self.state or self.state["final"] and not (
            self._epochs.is_behind() or self._is_in_replay)

    def skips_as_lead(self) -> bool:
        """Whether the lead's script is in epochs that its model is past."""
        return (self._group.leads and self._epochs.n_skipped > 0
                and not self.has_arrived())

    def may_replace_files(self) -> bool:
        """The script of a newcomer saves in the epochs that it skips, and does
        not know the best model so far."""
        return self._group.is_member and (
            self.is_founder or self._group.leads and self.has_arrived())

    def has_current_model(self) -> bool:
        """Also true for a worker that has only got the final state."""
        return self.has_arrived() and (self._group.is_member
                                       or self.state is not None)

    # ---- entering ----

    def catch_up(self, flags: int = 0) -> None:
        """Enters when it can compute the members' next mini-batch at once."""
        if self._fast_forward:
            self._fast_forward.enter(self.enter, flags)
        else:
            self.enter(flags)

    def write_place(self) -> Any:
        return self._fast_forward and self._fast_forward.write_place(
            self._passes.ahead.n_computed)

    def enter(self, flags: int = 0, chosen: Choices | None = None,
              joining_ns: int = 0) -> bytes | None:
        """Afterwards it is a member, or the run is over. If the flags allow
        otherwise, it may return the note of the lead's last step instead.
        `joining_ns` is how long the join has held the script up so far."""
        group = self._group
        while not group.is_over:
            result = group.call(_abi.COLLECT_ENTER, "", flags=flags,
                                exchange_ns=joining_ns,
                                epoch=max(self._epochs.next,
                                          self._epochs.not_before))
            if result.flags & _abi.RESULT_STATE:
                self._take_state(result)
            elif result.flags & _abi.RESULT_BEHIND and result.state:
                self._epochs.follow(read_progress(result.state))
                self._epochs.set_count()
            elif result.shares:
                self._begin_run(result, chosen or {})
            if result.flags & _abi.RESULT_BEHIND:
                return bytes(result.state)
            if group.is_member:
                break
        return None

    def note_astray(self) -> None:
        """Comes before a worker that has ceased to be a member enters again.
        """
        if not self._group.take_astray():
            return
        self._n_astray += 1
        if self._n_astray > _MOST_ASTRAY:
            raise Error("this new worker steps at other times than the "
                        "others: " + _advice.fit_loop(
                            "let the script count on from ebsp.position() and "
                            "ebsp.steps()"))
        if self._feed:
            self._epochs.wait_for_next()
            advice = ("that costs only time" if _advice.is_unchanged() else
                      "if the loop counts its mini-batches, write "
                      "`enumerate(loader, ebsp.position())`")
            self._group.warn(
                "this new worker steps at other times than the others, and "
                f"waits for the next epoch: {advice}")

    def go_live(self) -> None:
        """The script of a member has come to the state's mini-batch."""
        if self.is_live:
            return
        self.has_gone_live = True
        state, self.state = self.state, None
        if state:
            self._passes.set_unstepped(state["unstepped"])
            self._unsaved.take(state["replica"], not self.is_resumed)
        if state and self._values:
            if not self.last_lines.settle():
                has_jumped = not (self._epochs.n_skipped or self._replays)
                self._load(state, has_jumped, False)
            self._unsaved.compare(state["replica"], not self.is_resumed,
                                  state["final"])
            if not self._replays:
                self._unsaved.note_missed_steps()
            del state["replica"]  # others may still refer to the rest
        self._values = {}
        # A script that extends a run has drawn its data since the final state.
        if state and (self.repeats_training or not (state["final"] and (
                self._epochs.run.data_vary or self._replays))):
            self.draws.take(state["generators"])
        else:
            self.draws.take()

    def restore(self) -> None:
        """Takes back the steps of a worker that has the final state, and is
        not live. An optimizer uses the very tensors that it has loaded, so it
        gets them only when no further epoch will change them."""
        if not (self.state and self._has_final_state()):
            return
        with self._loading():
            self._replica.take_values(self._values)
            if self.has_arrived():
                self._replica.load(self.state["replica"], False, is_early=True)
        if self.has_arrived() and self.is_resumed:
            self._unsaved.compare(self.state["replica"], False, True)

    def _loading(self) -> ContextManager[object]:
        return _progress.over_tensors(
            self._group.client, "it loads the tensors of its state",
            self._n_tensors)

    def _reload(self, is_early: bool) -> None:
        if self.state:
            self._load(self.state, False, is_early)

    def _load(self, state: dict[str, Any], may_keep_rates: bool,
              is_early: bool) -> None:
        self._revise_settings(state)
        with self._loading():
            self._replica.take_values(self._values)
            self._replica.load(state["replica"], may_keep_rates, is_early)

    def jump(self) -> None:
        """The script begins its loop where the run is."""
        was_behind = self._epochs.is_behind()
        self._epochs.jump()
        if was_behind:
            self.draws.jump()

    def _has_final_state(self) -> bool:
        return bool(self.state and self.state["final"])

    def align(self, feed: Feed) -> None:
        """The script of a worker that is not live comes to its loader."""
        self._epochs.align(feed.read_epoch(), self._has_final_state())
        self._epochs.set_count(self._has_final_state())

    def move_run(self, feed: Feed) -> None:
        """The run is in the iteration that the script has begun. A loop that
        was left at a limit of steps would have gone on in that epoch with a
        higher limit, and no run can tell why it was left."""
        run, told = self._epochs.run, feed.read_epoch()
        if not self._has_final_state():
            if self.state and told != run.told:
                feed.note_other_epoch()
        elif run.left_at:
            self._group.judge(
                _abi.REPORT_UNCHECKED, "the extended run has left out the "
                "rest of an unfinished epoch", can_check=False)
        elif run.surplus and told:  # Epochs.set_count could only guess
            feed.note_other_epoch()
        self._epochs.move_run(told)

    def _begin_run(self, result: Result, chosen: Choices) -> None:
        """The first members take the lead's model, as it may be unseeded."""
        if (self._epochs.next > 0 or any(self._replica.steps)
                or self._is_in_replay):
            self._group.start_again()
        self.is_founder = True
        self._epochs.follow(Progress(drawn=0,
                                     began_trained=self._replica.is_trained))
        self._group.cutter.announce(0, result.shares)
        if self._group.size == 1:
            return
        compare(self._group, chosen)
        if not compare_models(self._group, self._replica):
            give_values_to_all(self._group, self._replica, "ebsp.join")
        self.take_lead_state("ebsp.join")

    def take_lead_state(self, what: str) -> None:
        """All take the state of the lead's replica, but not its values."""
        give_rest_to_all(self._group, self._replica, what)

    def _read_state(self, result: Result) -> tuple[Values, dict[str, Any]]:
        """Only the values and the replica stay in the state's memory."""
        with _progress.over_tensors(
                self._group.client, "it reads the tensors of its state"
        ) as tally:
            values, state = take(self._group, self._replica, result)
        self._n_tensors = len(values) + tally.done
        if not isinstance(state, dict):
            raise Error("the state of the run is that of another kind of "
                        "program")
        if "skipping" in state and not self._replays:
            self._group.fail("the run has skipped passes so far: resume it "
                             "without adding ebsp.join, --max-batch or "
                             "--mini-batches, or start a new run")
        return values, {key: x if key == "replica" else _tree.copy(x)
                        for key, x in state.items()}

    def _take_state(self, result: Result) -> None:
        group = self._group
        self.rescue.forget()
        self._values, state = self._read_state(result)
        self.state = state
        self.has_gone_live = self.is_founder = False
        run, has_members = Progress(**state["progress"]), bool(result.notes)
        self._epochs.follow(run)
        self._epochs.set_count(state["final"])
        if not has_members and self._epochs.next > run.iteration:
            self._group.start_again()
        self._drift.load(state["checks"] if has_members else None)
        self._passes.move_to(state["position"], state["lag"])
        group.cutter.load(state["cutter"],
                          make_key(run.iteration, state["position"]),
                          has_members)
        group.cutter.announce(result.first, result.shares)
        if self._feed:
            self._feed.load(state["feed"])
        self.draws.load(state.get("draws"))
        self.is_resumed = not has_members
        self.repeats_training = "goes on" in state and not group.is_over
        for kind, reason in state.get("findings", ()):
            group.judge(kind, reason=reason, can_check=False)
        if state.get("refused"):
            group.differ("the checkpoint was taken when ebsp refused the "
                         "script, and lacks the place in its epoch",
                         "for the exact model, start a new run")
        if self._replays:
            with self._loading():
                self._replica.take_values(self._values)
        else:
            self._load(state, False, is_early=True)
            self.last_lines.take(state)
        for listener in self._listeners:
            listener.on_load(state, has_members)

    def _revise_settings(self, state: dict[str, Any]) -> None:
        """A resumed run may have a new command."""
        if not self.is_resumed:
            return
        used, unused = self._replica.revise_settings(state["replica"])
        if used:
            self._group.differ("the settings have changed at a resume",
                               f"it goes on with {used}")
        if unused:
            self._group.differ("the script's new settings are not used",
                               f"the checkpoint has {unused}; change such a "
                               "setting inside the loop, or start a new run")

    def enter_again(self) -> None:
        """All members have opened the run anew, with further parameters. These
        may have been drawn at random, so the models are compared soon."""
        result = self._group.call(_abi.COLLECT_ENTER, "",
                                  flags=_abi.COLLECT_IF_FIRST)
        if not result.shares or result.flags & _abi.RESULT_STATE:
            exit_now(1, "ebsp: the run has gone on without this worker")
        self._group.cutter.announce(result.first, result.shares)
        self._drift.check_soon()

    # ---- between two steps ----

    def between_steps(self, begins_iteration: bool) -> None:
        """Makes the calls that need a model which is between two steps."""
        group = self._group
        self._unsaved.look_if_due()
        # Steps of an optimizer that was not joined are not counted.
        self._drift.check_if_due(
            is_forced=begins_iteration and self._passes.n_unstepped > 0)
        if self.is_live and (group.wants_state or begins_iteration
                             and group.wants_state_later):
            self._drift.check_soon()  # compares the newcomer
            self._give_state()
        elif self.is_live and group.wants_checkpoint and group.may_save():
            self.give_checkpoint()

    def give_checkpoint(self,
                        choose: Callable[[], Values] | None = None) -> None:
        """Changes nothing in any member. See states.give for `choose`."""
        give(self._group, self._replica, _abi.COLLECT_STATE,
             "the next mini-batch", self._save, _abi.COLLECT_ONLY_SAVES,
             choose)

    def _give_state(self) -> None:
        """The lead may hand over with it. Its successor then draws the random
        numbers of the script alone, and has what the lead has kept."""
        group, has_led = self._group, self._group.leads
        n_changes = group.n_changes
        result = give(group, self._replica, _abi.COLLECT_STATE,
                      "the next mini-batch", self._describe)
        if result.flags & _abi.RESULT_TAKES_LEAD:
            _, state = self._read_state(result)
            self._epochs.take_count(Progress(**state["progress"]))
            with self._loading():
                self._replica.load(state["replica"], False)
            self._unsaved.compare(state["replica"], False, False)
            self.draws.take(state["generators"])
        elif has_led and not group.leads:
            self.draws.take()
        if result.counts and group.n_changes > n_changes:
            self.admit()

    def admit(self) -> None:
        for listener in self._listeners:
            listener.on_admission()

    def rest_if_idle(self, flags: int = 0) -> None:
        """A worker without a share leaves, and waits until it is wanted."""
        group = self._group
        if self.is_live and not group.leads and group.cutter.is_idle():
            flush_files()  # the run may end this process while it waits
            self.enter(flags)

    def end(self, entries: dict[str, Any], flags: int = 0) -> bool:
        """Gives the final state, with these further entries. False if the
        others go on."""
        if self._group.leads and not self.is_founder:
            # The script's own variables lack the steps that it has missed.
            self._group.count_watched()
        epoch = self._epochs.next if self._passes.ahead.is_exhausted else 0
        self._close_epoch()
        give(self._group, self._replica, _abi.COLLECT_END, "its end",
             lambda: {**self._save(), **entries, "final": True}, flags,
             epoch=epoch)
        return self._group.is_over

    def give_before_failing(self, what: str, entries: dict[str, Any]) -> None:
        """Gives a final state for a checkpoint, but does not end the run."""
        self._close_epoch()
        self._passes.set_unstepped(0)
        give(self._group, self._replica, _abi.COLLECT_STATE, what,
             lambda: {**self._save(), **entries, "final": True,
                      "failed": True},
             _abi.COLLECT_ONLY_SAVES | _abi.COLLECT_RESEND)

    def give_step_back(self, entries: dict[str, Any]) -> None:
        """Gives a checkpoint for the start of the step under way."""
        self._passes.set_unstepped(0)
        give(self._group, self._replica, _abi.COLLECT_STATE, "a lost pass",
             lambda: {**self._save(), **entries, "generators": None},
             _abi.COLLECT_ONLY_SAVES | _abi.COLLECT_RESEND)

    def _close_epoch(self) -> None:
        if self._feed:
            self._epochs.end_run()
            self._feed.reset()
            self._passes.begin_iteration()
            self._group.cutter.abandon()

    def _save(self) -> dict[str, Any]:
        """Without a coordinator only the state can keep the findings."""
        state = self._describe()
        self._unsaved.check(state["replica"])
        if self._group.is_abandoned:
            state["findings"] = self.rescue.list_findings()
        return state

    def _describe(self) -> dict[str, Any]:
        passes, replica = self._passes, self._replica
        return {**self._describe_place(), "checks": self._drift.save(),
                "generators": replica.generators.save(), "final": False,
                "replica": replica.save(passes.n_unstepped > 0),
                **self._save_rest()}

    def _describe_place(self) -> dict[str, Any]:
        """The entries that are quick to make."""
        passes, replica = self._passes, self._replica
        progress = self._epochs.describe(max(replica.steps))
        position = passes.ahead.n_computed
        state = {"progress": progress.save(),
                 "position": position, "lag": passes.ahead.lag,
                 "pending": [cut.source for cut in passes.ahead.pending],
                 "cutter": self._group.cutter.save(),
                 "feed": self._feed.save(position) if self._feed else None,
                 "draws": self.draws.save(), "unstepped": passes.n_unstepped}
        for listener in self._listeners:
            listener.on_save(state)
        return state
