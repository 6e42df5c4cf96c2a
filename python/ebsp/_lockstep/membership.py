# SPDX-License-Identifier: Apache-2.0
"""How a worker becomes a member and stays equal to the others."""
from __future__ import annotations

import contextlib
import ctypes
import dataclasses
import json
from typing import Any, Protocol

from .. import _abi
from .._client import Client
from .._digest import digest
from .._error import Error
from .. import _tree
from .cuts import make_key
from .epochs import Epochs, Progress
from .feeds import Feed
from .._generators import Generators
from .group import Group, Place, Result
from .passes import Passes

_MOST_STEPS_UNCHECKED = 256
# The difference from the lead that counts as rounding, as a share of a
# tensor's norm: between equal machines, and between others.
_ROUNDING, _FOREIGN_ROUNDING = 1e-3, 3e-2

_GONE_BACK = ("all other workers were lost, and the run goes back to before "
              "the place of this script, which has to start again")


class Replica(Protocol):
    """The script's model and optimizers. Their values are the tensors of the
    vector, and their state is everything else."""

    generators: Generators
    machine: str  # differs where rounding may
    steps: list[int]  # of each optimizer
    is_trained: bool  # an optimizer had a state when it was joined
    n_trained: int  # the first tensors of the vector; the others are levels

    def split(self, address: int) -> list[Any]:
        """The tensors of a vector, as arrays over its memory."""

    def write_values(self) -> None: ...
    def read_values(self, address: int) -> None: ...
    def fingerprint(self) -> int: ...

    def find_difference(self, address: int, tolerance: float) -> str | None:
        """Names a tensor that differs from the vector by more."""

    def describe_constants(self) -> Any: ...

    def compare_constants(self, descriptions: list[Any]) -> None:
        """Constants that differ among the first members join the state."""

    def save(self, with_gradients: bool = False) -> Any: ...

    def load(self, state: Any, may_keep_rates: bool,
             is_early: bool = False) -> None:
        """With `may_keep_rates` the script may have set them meanwhile. With
        `is_early` it may still lack objects, and gets the state again."""

    def get_rates(self) -> list[Any]: ...
    def set_rates(self, rates: list[Any]) -> None: ...


class Membership:
    """A worker is *live* when its script is where the members are. A newcomer
    may have the state before that, while its script skips epochs; it takes the
    state once more when it gets there."""

    def __init__(self, client: Client, replica: Replica) -> None:
        self.replica = replica
        self.group = Group(client, self._locate)
        self.epochs = Epochs()
        self.passes = Passes(self.group.read_clock)
        self.feed: Feed | None = None
        self.state: dict[str, Any] | None = None  # to be taken when it is live
        self._values = ctypes.create_string_buffer(0)  # and these with it
        self.is_founder = False  # it has been a member since the run began
        self._is_live = False
        self._n_unstepped = 0  # passes since the last step
        self._checks = [0, 1]  # the steps of the next one; its interval

    @property
    def is_live(self) -> bool:
        return self._is_live and self.group.is_active

    def describe_progress(self) -> Progress:
        progress = self.epochs.run
        progress.steps = max(self.replica.steps)
        return progress

    def write_note(self) -> list[_tree.Part]:
        """What the lead tells with a gradient: its rates for the members, and
        the progress for workers that want to enter."""
        note = [self.replica.get_rates(), vars(self.describe_progress())]
        return [_tree.Part.of(json.dumps(note).encode())]

    def read_note(self, result: Result) -> None:
        if rates := self._get_lead_rates(result):
            self.take_rates(rates)

    def read_late_note(self, result: Result, then: list[Any]) -> None:
        """The call was made at the rates `then`, and a schedule may have gone
        on since. So the rates change by the factor that they differed by."""
        rates = self._get_lead_rates(result)
        if rates and rates != then:
            self.take_rates(
                [now * lead / own if own else lead for now, lead, own
                 in zip(self.replica.get_rates(), rates, then)])

    def take_rates(self, rates: list[Any]) -> None:
        self.replica.set_rates(rates)

    def _get_lead_rates(self, result: Result) -> Any:
        note = not self.group.leads and result.notes[self.group.lead]
        return json.loads(bytes(note))[0] if note else None

    # ---- entering ----

    def enter(self, flags: int = 0) -> None:
        """Afterwards it is a member, unless the flags allow otherwise or the
        run is over."""
        group = self.group
        while not group.is_over:
            result = group.call(_abi.COLLECT_ENTER, "", flags=flags,
                                epoch=max(self.epochs.next,
                                          self.epochs.not_before))
            if result.flags & _abi.RESULT_STATE:
                self._take_state(result)
            elif result.flags & _abi.RESULT_BEHIND and result.state:
                self.epochs.run = Progress(
                    **json.loads(bytes(result.state))[1])
            elif result.shares:
                self._begin_run(result)
            if group.is_member or result.flags & _abi.RESULT_BEHIND:
                break

    def go_live(self) -> None:
        """The script of a member has come to the state's mini-batch."""
        if self.is_live:
            return
        self._is_live = True
        state, self.state = self.state, None
        if state and self._values:
            self.replica.read_values(ctypes.addressof(self._values))
            self.replica.load(state["replica"], self.epochs.n_skipped == 0)
        self._values = ctypes.create_string_buffer(0)
        self.take_generators(state)

    def take_generators(self, state: dict[str, Any] | None) -> None:
        """The lead goes on as it would alone; others draw their own noise."""
        if state:
            self.replica.generators.load(state["generators"])
        if not self.group.leads:
            self.replica.generators.diverge(self.group.rank)

    def _begin_run(self, result: Result) -> None:
        """The first members take the lead's model, as it may be unseeded."""
        if self.epochs.next > 0 or any(self.replica.steps):
            raise Error(_GONE_BACK)
        self.is_founder = True
        self.epochs.run = Progress(drawn=0,
                                   began_trained=self.replica.is_trained)
        self.group.cutter.announce(0, result.shares)
        if self.group.size == 1:
            return
        client = self.group.client
        self.replica.write_values()
        constants, models = zip(*self.group.gather(
            "ebsp.join", [self.replica.describe_constants(),
                          digest([client.vector(client.memory.push)])]
        ).values())
        self.replica.compare_constants(list(constants))
        if len(set(models)) > 1:
            given = self._give(_abi.COLLECT_STATE, "ebsp.join", None,
                               _abi.COLLECT_TO_ALL)
            if given.counts and not self.group.leads:
                self.replica.read_values(given.sum)
        self.take_lead_state("ebsp.join")

    def take_lead_state(self, what: str) -> None:
        """All take the state of the lead's replica, but not its values."""
        state = self.group.from_lead(what, self.replica.save)
        if state and not self.group.leads:
            self.replica.load(state, False)

    def _take_state(self, result: Result) -> None:
        state = self.state = _tree.unpack(result.state)
        self._is_live = self.is_founder = False
        self.epochs.run = Progress(**state["progress"])
        if not result.notes and self.epochs.next > self.epochs.run.iteration:
            raise Error(_GONE_BACK)
        self._checks = state["checks"] if result.notes else [0, 1]
        self.passes.begin_iteration(state["position"])
        self.passes.end_exchange()
        self.passes.lag, self.passes.current = state["lag"], None
        self.group.cutter.load(
            state["cutter"],
            make_key(self.epochs.run.iteration, state["position"]),
            has_members=bool(result.notes))
        self.group.cutter.announce(result.first, result.shares)
        if self.feed:
            self.feed.load(state["feed"])
        self.replica.read_values(result.sum)
        self.replica.load(_tree.unpack(result.state)["replica"], False,
                          is_early=True)
        size = 4 * self.group.client.memory.n_floats
        self._values = ctypes.create_string_buffer(size)
        ctypes.memmove(self._values, result.sum, size)

    # ---- between two steps ----

    def between_steps(self, begins_iteration: bool = False) -> None:
        """Makes the calls that need a model which is between two steps."""
        steps = max(self.replica.steps)
        # Steps of an optimizer that was not joined are not counted.
        is_due = steps >= self._checks[0] or (begins_iteration
                                              and self._n_unstepped > 0)
        if self.group.size > 1 and is_due:
            self._check_drift(is_first=self._checks[0] == 0)
            interval = min(2 * self._checks[1], _MOST_STEPS_UNCHECKED)
            self._checks = [steps + self._checks[1], interval]
        if self.is_live and (self.group.wants_state or begins_iteration
                             and self.group.wants_state_later):
            self._checks = [steps + 1, 2]  # a newcomer is compared soon
            self._give(_abi.COLLECT_STATE, "the next mini-batch", self._save)

    def wants_rest(self) -> bool:
        return not self.group.leads and self.group.cutter.is_idle()

    def end_steps(self) -> None:
        """Exchanges the steps that the others do not have yet."""

    def end(self) -> bool:
        """Gives the final state. False if the others go on."""
        if self.state:
            self.go_live()
        if self.feed:
            self.epochs.run.iteration = self.epochs.next
            self.feed.reset()
            self.passes.begin_iteration(0)
            self.group.cutter.abandon()
        self._give(_abi.COLLECT_END, "its end",
                   lambda: {**self._save(), "final": True})
        return self.group.is_over

    def _save(self) -> dict[str, Any]:
        position = self.passes.n_computed
        return {"progress": dataclasses.asdict(self.describe_progress()),
                "position": position, "lag": self.passes.lag,
                "pending": [cut.source for cut in self.passes.pending],
                "checks": self._checks, "cutter": self.group.cutter.save(),
                "feed": self.feed.save(position) if self.feed else None,
                "generators": self.replica.generators.save(),
                "unstepped": self._n_unstepped, "final": False,
                "replica": self.replica.save(self._n_unstepped > 0)}

    def _give(self, kind: int, what: str, save: Any, flags: int = 0) -> Result:
        """The lead gives its values and what `save` returns. If it is lost
        first, the run asks again, and its successor does."""
        while True:
            note: list[_tree.Part] = []
            present = None
            if self.group.leads:
                with self._tolerating(kind == _abi.COLLECT_END):
                    self.replica.write_values()
                    note = _tree.pack(save()) if save else []
                    present = b"\1" * self.group.client.start.n_tensors
            result = self.group.call(kind, what, note, flags=flags,
                                     present=present, factor=1, weight=1)
            if (result.flags & _abi.RESULT_STATE or not result.counts
                    or not result.flags & _abi.RESULT_WANTS_STATE):
                return result

    @contextlib.contextmanager
    def _tolerating(self, is_end: bool) -> Any:
        """After its training a script may do with the model what it likes."""
        try:
            yield
        except Exception as reason:
            if not is_end:
                raise
            self.group.warn("the run ends without a new checkpoint, because "
                            f"the model is no longer as joined: {reason}")

    def _check_drift(self, is_first: bool) -> None:
        """Before the first step any difference is repaired: a script may
        initialize its model after ebsp.join."""
        found = self.group.gather(
            "the next mini-batch",
            [self.replica.fingerprint(), self.replica.machine]).values()
        if len({fingerprint for fingerprint, _ in found}) == 1:
            return
        result = self._give(_abi.COLLECT_STATE, "a repair of the model", None,
                            _abi.COLLECT_TO_ALL)
        if not result.counts or self.group.leads:
            return
        is_alike = len({machine for _, machine in found}) == 1
        name = None if is_first else self.replica.find_difference(
            result.sum, _ROUNDING if is_alike else _FOREIGN_ROUNDING)
        if name:
            self.group.fail(
                f'"{name}" differs from that of worker {self.group.lead} by '
                f"more than rounding after {max(self.replica.steps)} steps: "
                "the script changes it in a way that depends on the worker, "
                "such as its own samples, its rank or random numbers")
        self.replica.read_values(result.sum)

    def _locate(self) -> Place:
        iteration = self.epochs.run.iteration
        mark = hash((iteration, self.passes.n_computed, *self.replica.steps))
        return Place(max(self.replica.steps), mark % 2**64, iteration)
