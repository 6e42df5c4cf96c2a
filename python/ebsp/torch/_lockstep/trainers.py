# SPDX-License-Identifier: Apache-2.0
"""What the Hugging Face Trainer and Lightning have in common.

A trainer counts its epochs and steps itself. So a newcomer does not skip
epochs, but takes the lead's counts with the state and begins where they are.
"""
from __future__ import annotations

from typing import Any, Callable, Iterable, Iterator

from torch.nn import Module

from ... import _process
from ..._error import Error
from ..._lockstep.cuts import Grain, Plan
from ..._lockstep.loop import Loop
from ..._lockstep.way import Way
from ..._lockstep.window import Window
from . import TorchRun, exact, start


class Record:
    """The counts and callbacks of a trainer, as an object for `keep=`."""

    def __init__(self, describe: Callable[[], Any]) -> None:
        self._describe = describe
        self.taken: Any = None  # from the run; the trainer restores it

    def freeze(self) -> None:
        """The training has ended, and what follows is not recorded."""
        last = self._describe()
        self._describe = lambda: last

    def state_dict(self) -> Any:
        return self._describe()

    def load_state_dict(self, state: Any) -> None:
        self.taken = state


def begins_whole(size: int, needs_cut: bool = False) -> bool:
    """Whether windows of this size are assigned whole, and are cut only after
    the run has tested that."""
    return size > 1 and not needs_cut and _process.get_mini_batches() != "cut"


class Planner:
    """Has a trainer's mini-batches cut or assigned whole, as the option of the
    run says, or else as way.py finds best."""

    def __init__(self, run: TorchRun) -> None:
        self._run = run
        self._ways: dict[int, Way] = {}  # by the size of a window
        self._way: Way | None = None
        self._needs_cut = False

    def iterate(self, size: int, end: int, skip: int = 0,
                needs_cut: bool = False,
                count_tokens: Callable[[Any], int | None] | None = None
                ) -> Iterator[Window]:
        """Begins an epoch; see Plan and Windows.iterate."""
        run, option = self._run, _process.get_mini_batches()
        is_whole, self._needs_cut = begins_whole(size, needs_cut), needs_cut
        self._way = (self._ways.setdefault(size, Way(run.group, size))
                     if is_whole and option == "auto" else None)
        assert run.windowing
        return run.windowing.iterate(
            Plan(size, end, is_whole, way=self._way,
                 count_tokens=count_tokens), skip)

    def test_cut(self, model: Module, compute: exact.Compute, batch: Any,
                 is_half: bool, owners: Iterable[object] = ()) -> None:
        """Comes before each pass; see exact.measure_cut."""
        run = self._run

        def measure() -> float | None:
            with run.collectives.alone():
                return exact.measure_cut(model, compute, batch, is_half,
                                         run.generators, owners)

        def is_exact() -> bool:
            found = None if exact.find_batch_norm(model) else measure()
            return found is not None and found <= 1

        if self._way:
            self._way.test(is_exact)
        run.verdict.leave_to_trainer()
        if self._needs_cut:  # so a further pass would disturb it
            run.verdict.give_up("the trainer keeps state between its passes")
        else:
            run.verdict.prove(measure)


def check_policy(what: str) -> None:
    if not _process.is_lockstep():
        raise Error(f"{what} needs `ebsp run -p balance`; for other policies "
                    "see TRAINERS in ebsp-dealt(7)")


def join(model: Any, optimizers: Any, loader: Any, record: Record,
         grain: Grain = Grain()) -> tuple[TorchRun, Loop, Any]:
    """Returns the run, its loop, and the loader to loop over."""
    run, joined = start(model, optimizers, loader, None, [record], "mean",
                        grain)
    assert run.loop
    run.loop.expect_trainer()
    return run, run.loop, joined
