# SPDX-License-Identifier: Apache-2.0
"""Gives the script each of its first mini-batches once for each kind of pass
in _checks/comparison.py. Each of these trials begins with the same parameters
and random generators. The script's first epoch never ends."""
from __future__ import annotations

import contextlib
import copy
import itertools
import math
from collections import defaultdict
from typing import Any, Callable, ContextManager, Iterable, Iterator, NoReturn

from .._checks.comparison import (Gradient, Kind, Measured, Precision, Result,
                                  Trial, compare, compare_repeat,
                                  measure_pairs)
from .._data.feeds import count_rows, take_rows
from .._generators import Generators, are_equal
from .._group.cuts import Cut
from .._group.read_ahead import ReadAhead
from .finding import UNSHARED, WHOLE, Finding, conclude, explain, give_up

_BATCHES = 2  # that are compared
_MOST_BATCHES = 16  # a gradient scaler needs some to find its scale
_MOST_AHEAD = 8  # a loop that takes more before a backward pass does not train
_CANDIDATES = 16  # mini-batches, of which one with a short end is compared
_VERDICTS = "ok", "warning", "error"


def _cut(trial: int, size: int) -> Cut:
    """The second share has a quarter of the rows, or in turn only two."""
    batch, kind = divmod(trial, len(Kind))
    if kind >= Kind.FIRST and size < 2:
        give_up("a mini-batch has only one sample")
    border = max(size * 3 // 4, batch % 2 * (size - 2))
    own = {Kind.FIRST: range(border),
           Kind.SECOND: range(border, size)}.get(Kind(kind), range(size))
    return Cut(0, (), size, {}, own, len(own))


def _copy(x: Any) -> Any:
    return x.detach().clone() if hasattr(x, "detach") else copy.copy(x)


class Trials:
    """See _interface.Run. Trials are numbered from 0."""

    def __init__(self, generators: Generators, reduction: str,
                 has_loader: bool, is_trainer: bool = False) -> None:
        self._generators, self._is_sum = generators, reduction == "sum"
        self._has_loader, self._is_trainer = has_loader, is_trainer
        self._has_shared = self._has_gathered = False
        self._ahead: ReadAhead[int] = ReadAhead()  # has the given trials
        self._computed: int | None = None  # by a forward pass under way
        self._is_used = True  # the last trial has been computed on
        self._is_loading = False
        self._seeds: dict[str, Any] = {}
        self._batch: Any = None  # whole
        self._sizes: dict[int, int] = {}  # samples, by trial
        self._weight: float | None = None  # of the next pass
        # What the script has passed to share, sum and mean, by trial.
        self._arguments: dict[int, list[Any]] = defaultdict(list)
        self._passes: dict[int, list[Measured]] = defaultdict(list)
        self._n_judged = self._n_compared = 0  # mini-batches
        self._findings: list[Finding] = []
        self.caveat = ""  # that follows the verdict "ok"

    # ---- giving trials ----

    @property
    def _given(self) -> int:
        """The last trial that the script was given, or -1."""
        return self._ahead.count_taken() - 1

    def _begin_trial(self) -> int:
        """Returns its number."""
        self._ahead.deliver(self._given + 1)
        self._is_used = False
        if self._computed is None:
            self._judge_before(self._locate())
        if self._given % len(Kind) == Kind.WHOLE:
            self._seeds = self._generators.save()
        self._generators.load(self._seeds)
        return self._given

    def repeat(self, batches: Iterable[Any],
               collate: Callable[[Any], Any] = lambda x: x) -> Iterator[Any]:
        """The loop over a loader. A peek at it does not count."""
        if self._ahead.lag is None:
            self._ahead.restart()
        source = iter(batches)
        while self._ahead.lag is not None or self._given < _MOST_AHEAD:
            self._is_loading = True
            if (self._given + 1) % len(Kind) == Kind.WHOLE:
                self._take_batch(source)
            if self._batch is None:
                return
            cut = _cut(self._begin_trial(), count_rows(self._batch))
            self._sizes[self._given] = cut.count
            rows = self._load(self._batch, cut, collate)
            self._is_loading = False
            self._generators.load(self._seeds)
            yield rows
        self._ahead.restart()
        yield from map(collate, source)

    def _load(self, batch: Any, cut: Cut,
              collate: Callable[[Any], Any]) -> Any:
        return collate(copy.deepcopy(take_rows(batch, cut)))

    def _load_otherwise(self) -> bool:
        """A comparison has failed. Returns whether the next shares are loaded
        in a way that may mend that."""
        return False

    def _take_batch(self, source: Iterator[Any]) -> None:
        """The last one is used again in place of a short one, or of none."""
        is_pair, most = (self._given + 1) // len(Kind) % 2, -1
        for batch in itertools.islice(source, _CANDIDATES if is_pair else 1):
            size = count_rows(batch)
            lack = measure_pairs(batch, size)[-1]
            if self._batch is None or size > 1 and lack > most:
                self._batch, most = batch, lack

    def _locate(self) -> int:
        """The trial that the script has in hand, or -1."""
        return self._ahead.count_due() - 1

    def _recall(self, x: Any) -> Any:
        """The argument that this call had for the whole mini-batch."""
        trial = self._locate()
        own = self._arguments[trial]
        whole = self._arguments[trial - trial % len(Kind)]
        own.append(_copy(x))
        if own is whole or len(own) > len(whole):
            return x
        return _copy(whole[len(own) - 1])

    def share(self, rows: Any) -> Any:
        """Without a loader the trials begin after the first step, because
        earlier calls may have been a peek."""
        self._has_shared = True
        if self._given < 0 if self._has_loader else self._ahead.lag is None:
            return rows
        if not self._has_loader and self._is_used:
            self._begin_trial()
        rows, trial = self._recall(rows), self._locate()
        is_count = isinstance(rows, int)
        cut = _cut(trial, rows if is_count else len(rows))
        if is_count:
            return cut.count
        self._sizes.setdefault(trial, cut.count)
        return cut.take(rows)

    def find_trial(self, is_in_backward: bool) -> Trial:
        """The trial that the script computes. Elsewhere it is the repetition
        of a pass that was never made."""
        trial = self._locate()
        if self._ahead.lag is None:
            trial = min(trial, 0)
        elif is_in_backward and self._computed is not None:
            trial = self._computed
        kind = trial % len(Kind)
        size = self._sizes.get(trial - kind)
        if self._is_loading or not size:
            return Trial(Kind.AGAIN - len(Kind), range(0), 0)
        return Trial(trial, _cut(trial, size).own, size)

    # ---- taking gradients ----

    def note_forward(self) -> None:
        if not (self._given >= 0 if self._has_loader else self._has_shared):
            return
        self._ahead.guess_lag()
        self._computed, self._is_used = self._locate(), True

    def note_gather(self) -> None:
        """The script calls a collective of a library."""
        self._has_gathered |= self._computed is not None

    def describe_pass(self) -> tuple[float, bool, int]:
        """The samples of the pass that begins, whether they are a whole
        mini-batch, and how many passes they have had."""
        trial = self._locate() if self._computed is None else self._computed
        return (self._sizes.get(trial, 0), trial % len(Kind) < Kind.FIRST,
                len(self._passes[trial]))

    def note_pass(self, gradient: Gradient, precision: Precision) -> None:
        if self._computed is None:
            self.note_forward()
        trial, self._computed = self._computed, None
        if trial is None:
            conclude(UNSHARED)
        if trial >= 0 and trial not in self._sizes:
            give_up("the script draws the samples of a share itself",
                    "pass their numbers to ebsp.share, and not their count")
        weight, self._weight = self._weight, None
        is_noisy = not are_equal(self._seeds, self._generators.save())
        self._passes[trial].append(Measured(
            gradient, self._sizes.get(trial, 0) if weight is None else weight,
            precision, is_noisy))
        if len(self._passes[trial]) > _MOST_BATCHES:
            give_up("the script goes on with the same samples")
        self._judge_before(trial)

    def _judge_before(self, end: int) -> None:
        """The trials before `end` are complete."""
        while self._ahead.lag is not None and (
                (self._n_judged + 1) * len(Kind) <= end):
            self._judge_batch()
            if self._n_compared == _BATCHES:
                self._conclude()
            if self._n_judged == _MOST_BATCHES:
                give_up("the gradients are 0 or not finite")

    def _conclude(self) -> None:
        worst = max(self._findings, key=lambda x: (_VERDICTS.index(x.verdict),
                                                   x.difference))
        if worst.verdict == "ok" and self.caveat:
            worst = worst._replace(text=f"{worst.text}; {self.caveat}")
        conclude(worst)

    def _explain(self, result: Result) -> Finding:
        return explain(result, self._is_trainer, self._has_gathered)

    def _judge_batch(self) -> None:
        first = self._n_judged * len(Kind)
        trials = [self._passes[first + kind] for kind in Kind]
        if not all(trials):
            give_up("the loop does not take one mini-batch for each backward "
                    "pass")
        norms = [x.norm for passes in trials for x in passes]
        if 0 < sum(norms) < math.inf:
            self._judge_repeat()
            results = [compare(passes.__getitem__, self._is_sum)
                       for passes in zip(*trials)]
            if not (any(x.cause for x in results) and self._load_otherwise()):
                self._findings += map(self._explain, results)
                self._n_compared += 1
        for passes in trials:
            passes.clear()
        self._n_judged += 1

    def _judge_repeat(self) -> None:
        first = self._n_judged * len(Kind)
        for whole, again in zip(self._passes[first + Kind.WHOLE],
                                self._passes[first + Kind.AGAIN]):
            if whole.gradient.keys() != again.gradient.keys():
                give_up("one step trains other parameters than the next")
            if math.isfinite(whole.norm + again.norm) and (
                    result := compare_repeat(whole, again)):
                conclude(self._explain(result))

    def leave(self, error: BaseException | None) -> None:
        """Carried state often has a shape that does not fit a share."""
        self._judge_repeat()
        if error is None:
            if self._n_compared:
                self._conclude()
            give_up("the script has ended within its first steps")

    # ---- the other functions of _interface.Run ----

    def weigh(self, n: float) -> None:
        self._weight = n

    def sum(self, x: Any) -> Any:
        return x if self._given < 0 else self._recall(x)

    mean = sum

    def gather(self, x: Any) -> NoReturn:
        give_up("the script gathers rows, for which it needs the other "
                "workers")

    def windows(self, loader: Iterable[Any], size: int) -> NoReturn:
        conclude(WHOLE)

    def over(self) -> bool:
        return False

    evaluates = over

    def epoch(self) -> int:
        return 0

    steps = position = epoch

    def tell(self, numbers: dict[str, float]) -> None:
        """Nothing is recorded."""

    def no_sync(self) -> ContextManager[None]:
        return contextlib.nullcontext()
