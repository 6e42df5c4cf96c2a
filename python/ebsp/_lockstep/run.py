# SPDX-License-Identifier: Apache-2.0
"""What a script calls in lockstep: its loop, its gradients, its totals."""
from __future__ import annotations

import contextlib
import math
import operator
import os
import sys
import threading
from time import monotonic_ns
from typing import Any, Callable, Iterable, Iterator, Mapping, NoReturn

from .. import _abi
from .._client import Client
from .._error import Error, Lost
from .cuts import Cut, make_key
from .feeds import Feed
from .group import Result
from .membership import Membership, Replica

_MOST_ASTRAY = 3  # times that a newcomer falls out of step before it gives up
# After the end of the run, a loop that goes on for longer has no end itself.
_MOST_LATE_EPOCHS, _MOST_LATE_BATCHES = 10_000, 2
_MANY_PASSES = 1000  # without a step
_SLOW_LINK = 0.25  # share of the time that exchanges without a step take

_SKIPPED = ("this worker has come late and has skipped the epochs that were "
            "done, which are empty")


class LockstepRun(Membership):
    """See _process.Run."""

    def __init__(self, client: Client, replica: Replica,
                 reduction: str) -> None:
        super().__init__(client, replica)
        self.is_sum = reduction == "sum"
        self.is_syncing = True  # outside of no_sync()
        self.has_optimizer = True
        self.tell_epoch: Callable[[], int] = lambda: 0  # of the sampler
        self._thread = threading.get_ident()
        self._turn: object = None  # the iteration that reads the feed
        self._weight: float | None = None  # of the next pass
        self._fraction = 0.0  # of the pass under way
        self._losses: list[float] = []
        # Mini-batches before which the members have made their calls already.
        self._n_taken_before = 0
        self._has_passed = False  # in this iteration
        self._n_astray = self._n_late = 0
        self._redelivered: list[Any] = []  # what ebsp.share gives next
        self._generators: dict[str, Any] | None = None  # follow these
        self._shares_once = False  # for each pass
        self._adds = self._has_summed = True  # see sum()
        self._samples, self._has_samples, self._mean_weight = 0, False, 1
        self._idle_transfer_ns = self._last_transfer_ns = 0
        self._began_ns = monotonic_ns()

    def begin(self, feed: Feed | None) -> None:
        """A newcomer with a loader enters only when its loop needs it to, so
        that the others do not wait while it gets ready."""
        self.feed = feed
        self.enter(_abi.COLLECT_IF_FIRST if feed else 0)

    def go_live(self) -> None:
        if self.state:
            self._n_taken_before = len(self.state["pending"]) + 1
            self._n_unstepped = self.state["unstepped"]
        super().go_live()

    # ---- the loop ----

    def iterate(self, whole: Iterable[Any]) -> Iterator[Any]:
        """Begins an iteration. `whole` has the uncut mini-batches."""
        assert self.feed
        self._end_iteration()
        epochs = self.epochs
        has_work = self._prepare()
        epochs.next += 1
        if not has_work:
            if epochs.run.is_peek(epochs.current):
                return iter(whole)
            self.skip()
            return iter(())
        is_entry = self.state is not None
        epochs.run.iteration = epochs.current
        epochs.run.told = self.tell_epoch()
        if not is_entry:
            self.feed.reset()
            self.passes.begin_iteration(0)
            self.group.cutter.abandon()
            if not self.passes.is_lag_fixed:
                self.passes.lag = None
        self._has_passed = self.passes.n_computed > 0
        self._n_taken_before = 1
        self.go_live()
        # A newcomer may wait for this place, so it serves even if gradients of
        # the last epoch still wait for their step.
        if not is_entry and self.passes.n_passes == 0:
            self.between_steps(begins_iteration=True)
        epochs.is_inside = True
        self._turn = turn = object()
        return self._deliver(self.feed, turn)

    def _prepare(self) -> bool:
        """Whether the next iteration has mini-batches for this worker."""
        epochs = self.epochs
        if self.is_live:
            return True
        self._note_astray()
        epochs.align(self.tell_epoch())
        if not (self.group.is_member or epochs.is_behind()):
            self.enter(_abi.COLLECT_IN_EPOCH)
        return self.group.is_active and epochs.next >= epochs.run.iteration

    def skip(self) -> None:
        """The iteration that has begun is empty."""
        epochs = self.epochs
        epochs.n_skipped += 1
        if self.group.is_over:
            self._go_on_late(_MOST_LATE_EPOCHS)
        elif (self.replica.is_trained and not epochs.run.began_trained
              and not epochs.is_aligned):
            fail = self.group.fail if self.group.is_member else _raise
            fail("the script has loaded a checkpoint of its own, and ebsp "
                 "would skip the epochs that are done once more: write its "
                 "loop as `for epoch in range(ebsp.epoch(), E)`")

    def _deliver(self, feed: Feed, turn: object) -> Iterator[Any]:
        passes = self.passes
        try:
            if self._turn is turn and not self.is_live:
                self._return()
            while self._turn is turn and self.is_live:
                feed.open(self.epochs.current, passes.n_computed)
                while item := self._take(feed):
                    yield item[0]
                    del item
                    if self._turn is not turn:
                        raise Error("the loader was begun again while a loop "
                                    "over it goes on: read it there under "
                                    "torch.no_grad(), or use a second loader")
                if self.is_live and not self.state:
                    self._exhaust()
                    return
                self._return()
        finally:
            if self._turn is turn:
                self._end_iteration()

    def _take(self, feed: Feed) -> tuple[Any, Cut] | None:
        if threading.get_ident() != self._thread:
            raise Error("another thread reads the joined loader: join the "
                        "object that the loop itself reads")
        began_ns = monotonic_ns()
        if not (self.is_live and feed.has_next()):
            return None
        self._n_taken_before -= 1
        if self._n_taken_before < 0 and self._is_between_steps():
            self.passes.data_ns += monotonic_ns() - began_ns
            self.between_steps()
            if self.is_live and self.wants_rest():
                self.enter(_abi.COLLECT_IF_FIRST)
            began_ns = monotonic_ns()
        item = feed.take() if self.is_live else None
        if item:
            if self.passes.n_computed > 0:  # else the loader was starting
                self.passes.data_ns += monotonic_ns() - began_ns
            self._count(item[1])
        return item

    def _exhaust(self) -> None:
        self.passes.is_exhausted = True
        if not (self._has_passed or self.passes.takes_one_each
                or len(self.passes.pending) < 3):
            self.group.warn(
                "a loop over the joined loader had no backward pass, and each "
                "worker saw only its share of the samples: to evaluate on "
                "them or to take statistics, read it under torch.no_grad()")

    def _return(self) -> None:
        """A worker that has ceased to be a member waits inside its loader."""
        epochs = self.epochs
        self._note_astray()
        epochs.next -= 1
        if not (self.group.is_member or epochs.is_behind()):
            self.enter(_abi.COLLECT_IN_EPOCH)
        epochs.next += 1
        if self.group.is_active and epochs.current == epochs.run.iteration:
            self.go_live()

    def _note_astray(self) -> None:
        if not self.group.was_astray:
            return
        self.group.was_astray = False
        self._n_astray += 1
        if self._n_astray > _MOST_ASTRAY:
            raise Error("this newcomer steps at other times than the others: "
                        "let the script count on from ebsp.steps()")
        if self.feed:
            self.epochs.not_before = self.epochs.run.iteration + 1
            self.group.warn(
                "this newcomer steps at other times than the others, and "
                "waits for the next epoch: if the loop counts its "
                "mini-batches, write `enumerate(loader, ebsp.position())`")

    def _end_iteration(self) -> None:
        if not (self.feed and self.epochs.is_inside):
            return
        self.feed.close()
        self._turn, self.epochs.is_inside = None, False
        # A loop that reads ahead may exhaust the loader before its first pass.
        if self.is_live and not (self._has_passed or self.passes.is_exhausted):
            self.epochs.run.peeks |= 1 << self.epochs.current
        self.passes.go_away()

    def _count(self, cut: Cut) -> None:
        self.passes.deliver(cut)
        self._samples += cut.count
        self._has_samples = True
        self._adds = cut.count > 0 or (self._adds and not self._has_summed)
        self._has_summed = False

    def _is_between_steps(self) -> bool:
        return self.passes.n_passes == 0 and (self._n_unstepped == 0
                                              or not self.has_optimizer)

    def _go_on_late(self, most: int) -> None:
        self._n_late += 1
        if self._n_late > most:
            raise SystemExit(0)

    # ---- a loop without a loader ----

    def share(self, rows: Any) -> Any:
        size = rows if isinstance(rows, int) else len(rows)
        if self.feed:
            return self._share_like_batch(rows)
        if self.group.is_over:
            self._go_on_late(_MOST_LATE_BATCHES)
        if not self._redelivered and self.is_live:
            if not isinstance(rows, int):
                rows = self._take_from_lead(rows)
        if not self._redelivered and self.is_live:
            part = self._cut_rows(rows)
            if self._is_between_steps():
                self.between_steps()
                if self.is_live and self.wants_rest():
                    self.enter()
            if self.is_live or self.group.is_over:
                return part
        return self._redeliver(rows) if size else rows

    def _redeliver(self, own: Any) -> Any:
        """Gives what the members had been given when this worker entered."""
        was_live = self._is_live or bool(self.passes.current)
        if not self._redelivered:
            self._note_astray()
            if not self.group.is_member:
                self.enter()
            if self.group.is_over:
                return own
            state = self.state
            self._redelivered = list(state["pending"]) if state else []
            self._generators = state
            self.go_live()
            if not self._redelivered:
                return self.share(own)
        while was_live and len(self._redelivered) > 1:
            self._cut_rows(self._redelivered.pop(0))
        part = self._cut_rows(_like(own, self._redelivered.pop(0)))
        if not self._redelivered:
            self.take_generators(self._generators)
            self._generators = None
        return part

    def _take_from_lead(self, own: Any) -> Any:
        rows = self.group.from_lead("ebsp.share()", lambda: own,
                                    _abi.COLLECT_BY_USER)
        return own if rows is None else _like(own, rows)

    def _cut_rows(self, rows: Any) -> Any:
        passes, cutter = self.passes, self.group.cutter
        key = make_key(0, passes.n_computed + len(passes.pending))
        numbers = _list_numbers(rows) if self._shares_once else None
        cut = cutter.cut(key, rows if isinstance(rows, int)
                         else numbers or len(rows))
        cut.source = rows
        self._count(cut)
        if isinstance(rows, int):
            return len(cut.own)
        return (_from_numbers(rows, cut.take(cut.rows)) if cut.adopted
                else cut.take(rows))

    def _share_like_batch(self, rows: Any) -> Any:
        """Beside a loader, rows are cut like the mini-batch in hand."""
        passes = self.passes
        ahead = len(passes.pending) - (passes.lag or 0)
        batch = passes.pending[ahead - 1] if ahead > 0 else passes.current
        if not (self.is_live and batch):
            return rows
        size = rows if isinstance(rows, int) else len(rows)
        cut = (batch if size == batch.size and isinstance(rows, int)
               else self.group.cutter.divide(batch.key, batch.shares, size))
        return (len(cut.own) if isinstance(rows, int)
                else cut.take(self._take_from_lead(rows)))

    # ---- gradients ----

    def takes_part(self) -> bool:
        """Whether the backward pass that begins now is exchanged."""
        if self.feed or self._redelivered:
            return self.is_live
        if self.group.is_over:
            self._go_on_late(_MOST_LATE_BATCHES)
        elif not (self.passes.pending or self.passes.current):
            self._begin_unshared_pass()
        return self.is_live

    def _begin_unshared_pass(self) -> None:
        """The script draws its own samples, and does not call ebsp.share."""
        if self.is_live and self._is_between_steps():
            self.between_steps()
        if not self.group.is_member:
            self._note_astray()
            self.enter()
        self.go_live()
        if self.group.size > 1 and any(self.replica.steps):
            self.group.warn(
                "the script has joined no loader and does not call "
                "ebsp.share, so every worker computes a whole mini-batch of "
                "its own and the gradient is their mean")

    def begin_pass(self) -> float:
        """Returns what the gradient of the pass is multiplied by. With 0 it
        does not count, whatever it is."""
        passes, n_pending = self.passes, len(self.passes.pending)
        is_first = passes.lag is None
        cut = passes.begin_pass()
        if is_first and passes.lag and self.feed:
            self.group.cutter.is_steady = True
        if n_pending > len(passes.pending):
            self._shares_once = n_pending - len(passes.pending) == 1
        self._has_passed = True
        self._fraction = cut.fraction if cut else 1.0
        weight, self._weight = self._weight, None
        if self.is_sum:
            return float(self._fraction > 0)
        if weight is not None:
            self._fraction = self._normalize(weight if self._fraction else 0)
        return self._fraction

    def _normalize(self, weight: float) -> float:
        """The coordinator divides by the sum of the weights of an exchange.
        Where that has several passes, each needs its own sum."""
        if self.is_syncing and self.passes.n_passes == 0:
            return weight
        total = math.fsum(self.group.gather("ebsp.weigh()", weight,
                                            _abi.COLLECT_BY_USER).values())
        return weight / total if total else 0.0

    def end_pass(self) -> None:
        """The pass has reached parameters."""
        self.passes.n_passes += 1
        self.passes.weight += self._fraction
        self._n_unstepped += 1
        if self._n_unstepped == _MANY_PASSES and self.has_optimizer:
            self.group.warn(f"{_MANY_PASSES} backward passes without a step "
                            "of a joined optimizer: pass all optimizers to "
                            "ebsp.join, or checkpoints will not be taken")

    def exchange(self, present: bytes, scale: float, flags: int = 0) -> Result:
        """The push has the sum of the passes' gradients, each multiplied as
        `begin_pass` has said, divided by `scale`."""
        passes, group = self.passes, self.group
        kind, fields = _abi.COLLECT_STEP, self._describe_step()
        if not fields:
            kind = _abi.COLLECT_PLAIN
        fields["flags"] = fields.get("flags", 0) | flags
        result = group.call(
            kind, "a backward pass", self.write_note() if group.leads else (),
            present=present, factor=scale * passes.n_passes,
            weight=passes.weight, **fields)
        if result.counts:
            self.read_note(result)
            if passes.new:
                group.cutter.settle(passes.new[-1], result.notes, result.first)
            self._watch_link(result)
        passes.end_exchange()
        return result

    def _describe_step(self) -> dict[str, Any]:
        """Nothing if the exchange has no new mini-batch."""
        passes = self.passes
        if passes.new:
            fields = passes.describe_step()
        elif self.feed or passes.current or (
                self.has_optimizer and self._n_unstepped > passes.n_passes):
            return {}
        else:
            fields = {"samples": 1, "total": self.group.size,
                      "flags": _abi.COLLECT_UNTIMED}
        if self._losses:
            fields["loss"] = math.fsum(self._losses) / len(self._losses)
            self._losses.clear()
        return fields

    def _watch_link(self, result: Result) -> None:
        """Notices exchanges that only accumulate and take much of the time."""
        if self.passes.new and self._n_unstepped > self.passes.n_passes:
            self._idle_transfer_ns += self._last_transfer_ns
        self._last_transfer_ns = result.transfer_ns
        elapsed_ns = monotonic_ns() - self._began_ns
        is_slow = self._idle_transfer_ns > max(_SLOW_LINK * elapsed_ns, 1e9)
        if is_slow and self.group.is_remote and self.has_optimizer:
            self.group.warn("gradients that only accumulate take much time on "
                            "this link: put their backward passes under "
                            "`with ebsp.no_sync():`")

    def count_step(self, optimizer: int) -> None:
        if self.is_live:
            self.replica.steps[optimizer] += 1
        self._n_unstepped = 0

    # ---- the other functions of _process.Run ----

    def over(self) -> bool:
        return self.group.is_over

    def evaluates(self) -> bool:
        has_arrived = not self.state or (
            self.state["final"] and not self.epochs.is_behind())
        if not (self.group.leads and has_arrived):
            return False
        self.passes.go_away()
        return True

    def tell(self, numbers: dict[str, float]) -> None:
        if self.state and not self.evaluates() or not self.group.is_member:
            return
        if "train_loss" in numbers and self.is_live:
            self._losses.append(numbers.pop("train_loss"))
        if numbers:
            self.group.client.tell(numbers)

    def step(self) -> None:
        if not self.has_optimizer:
            self.count_step(0)

    def epoch(self) -> int:
        if self._locate_run():
            self.epochs.jump()
        return self.epochs.epoch()

    def steps(self) -> int:
        self._locate_run()
        return (max(self.replica.steps) if self.group.is_member
                else self.epochs.run.steps)

    def _locate_run(self) -> bool:
        """Enters if the loop has not begun yet, and returns whether so."""
        if self._is_live or self.epochs.n_skipped > 0:
            return False
        if not self.group.is_member:
            self.enter()
        return True

    def position(self) -> int:
        passes = self.passes
        if self.feed and not self.epochs.is_inside:
            return passes.n_computed if self._prepare() and self.state else 0
        return passes.n_computed + len(passes.pending)

    def weigh(self, n: float) -> None:
        if not 0 <= n < math.inf:
            raise Error(f"ebsp.weigh({n}): expected a number from 0")
        self._weight = n

    def sum(self, x: Any) -> Any:
        """Inside the loop, a worker that has had only stand-ins since the last
        sum adds nothing."""
        self._has_summed = True
        adds = self._adds or bool(self.feed) and not self.epochs.is_inside
        return self._combine("ebsp.sum()", x, int(adds), is_mean=False)

    def mean(self, x: Any) -> Any:
        """A call that follows another at once has the same weights."""
        if self._has_samples:
            self._mean_weight = self._samples
        self._samples, self._has_samples = 0, False
        return self._combine("ebsp.mean()", x, self._mean_weight, is_mean=True)

    def _combine(self, what: str, x: Any, weight: int, is_mean: bool) -> Any:
        if self.state or not self.group.is_active:
            return x
        found = self.group.gather(what, [weight, x], _abi.COLLECT_BY_USER)
        terms = [(w, value) for w, value in found.values() if w]
        if len(found) == 1 or not terms:
            return x
        total = sum(w for w, _ in terms)
        return _add_up(x, [value for _, value in terms],
                       [w / total for w, _ in terms] if is_mean else None)

    @contextlib.contextmanager
    def no_sync(self) -> Iterator[None]:
        was_syncing, self.is_syncing = self.is_syncing, False
        try:
            yield
        finally:
            self.is_syncing = was_syncing

    def leave(self, error: BaseException | None) -> None:
        with contextlib.suppress(Lost):
            if error is None:
                self._finish()
            else:
                self._explain(error)

    def _finish(self) -> None:
        epochs, cutter = self.epochs, self.group.cutter
        self._end_iteration()
        if self.group.is_over:
            return
        is_early = bool(self.state and not self.state["final"])
        if is_early and epochs.n_skipped > 0:
            if self.group.leads:
                self.group.client.report(_abi.REPORT_HOPELESS)
            _exit_early()
        if self.group.leads and (n := cutter.n_dropped + cutter.n_orphans):
            self.group.client.tell({"dropped_samples": n})
            self.group.warn(f"{n} samples that lost workers had left behind "
                            "were not trained on")
        has_ended = self.group.is_active and self.end()
        if not (has_ended or self.group.is_over) and epochs.n_skipped > 0:
            _exit_early()

    def _explain(self, error: BaseException) -> None:
        is_empty = isinstance(error, (StopIteration, ZeroDivisionError,
                                      NameError))
        if _is_out_of_memory(error):
            cuts = [*self.passes.pending, self.passes.current]
            self.group.client.report(
                _abi.REPORT_NO_MEMORY,
                samples=max((len(cut.own) for cut in cuts if cut), default=0))
        elif is_empty and self.group.is_over:
            _exit(0, "the run was stopped, so the loader is empty")
        elif is_empty and self.epochs.n_skipped > 0 and not self.is_live:
            print(f"ebsp: {_SKIPPED}; `for epoch in range(ebsp.epoch(), E)` "
                  "leaves them out", file=sys.stderr)


def _raise(text: str) -> NoReturn:
    raise Error(text)


def _exit(status: int, text: str) -> NoReturn:
    """The process is ending already, and only this can change its status."""
    sys.stdout.flush()
    print(f"ebsp: {text}", file=sys.stderr, flush=True)
    os._exit(status)


def _exit_early() -> NoReturn:
    _exit(1, f"the script has ended with epochs untrained: {_SKIPPED}; if it "
          "begins at an epoch of its own, or stops early there, write "
          "`for epoch in range(ebsp.epoch(), E)`")


def _is_out_of_memory(error: BaseException) -> bool:
    text = str(error)
    return (isinstance(error, MemoryError) or "out of memory" in text
            or "can't allocate memory" in text
            or type(error).__name__ == "OutOfMemoryError")


def _like(own: Any, other: Any) -> Any:
    """`other` on the device of `own`, if that is a tensor."""
    return other.to(own.device) if hasattr(own, "to") and hasattr(
        other, "to") else other


def _list_numbers(rows: Any) -> list[int] | None:
    """The rows, if they are numbers of samples."""
    if getattr(rows, "ndim", None) == 1:
        rows = rows.tolist()
    is_list = isinstance(rows, list) and all(type(x) is int for x in rows)
    return rows if is_list else None


def _from_numbers(like: Any, numbers: list[int]) -> Any:
    if hasattr(like, "new_tensor"):
        return like.new_tensor(numbers)
    return (numbers if isinstance(like, list)
            else sys.modules["numpy"].array(numbers, like.dtype))


def _add_up(own: Any, values: list[Any], weights: list[float] | None) -> Any:
    """Adds numbers or arrays, also inside lists and dictionaries."""
    if isinstance(own, Mapping):
        keys = dict.fromkeys(key for value in values for key in value)
        return {key: _add_up(own.get(key), [x.get(key, 0) for x in values],
                             weights) for key in keys}
    if isinstance(own, (list, tuple)):
        return type(own)(_add_up(x, list(column), weights)
                         for x, *column in zip(own, *values))
    if weights:
        values = list(map(operator.mul, values, weights))
    return _like(own, sum(values[1:], values[0]))
