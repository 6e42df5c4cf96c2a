# SPDX-License-Identifier: Apache-2.0
"""Races ebsp against the faster of two cards, and against DDP that is divided
by their speeds."""
from __future__ import annotations

import contextlib
import math
import os
import re
import shutil
import subprocess
from functools import partial
from pathlib import Path
from typing import Any, Iterator, NamedTuple, Sequence

from .runs import Failure, Runs

_FIRST_STEPS = 20  # which show the speed of a card
_SECONDS, _LEAST_STEPS = 20, 40  # of the faster card, for a timed run
_SERVICE, _VISIBLE = "nvidia-cuda-mps-control", "CUDA_VISIBLE_DEVICES"


class Card(NamedTuple):
    gpu: str  # for CUDA_VISIBLE_DEVICES; empty for the processors
    part: int = 0  # of it, in percent; 0: all


class Finish(NamedTuple):
    """The gains are those against the faster card alone."""

    seconds: float  # of a step there
    bound: float  # the sum of the speeds
    gain: float
    estimate: str  # of the run itself
    of_ddp: str

    def describe(self) -> str:
        return (f"{self.gain:.2f} times as fast as the faster card alone "
                f"({1e3 * self.seconds:.0f} ms a step), of {self.bound:.2f} "
                f"at most; the run's estimate from its start: {self.estimate}"
                f"{self.of_ddp}")


def list_cards(n_gpus: int, parts: Sequence[int]) -> list[Card]:
    gpus = (os.environ.get(_VISIBLE) or "0,1").split(",")
    if parts:
        return [Card(gpus[0], x) for x in parts]
    return [Card(x) for x in gpus[:min(n_gpus, 2)] or ["", ""]]


def find_estimate(output: str) -> str:
    found = re.findall(r"([\d.]+) times as fast as worker", output)
    return str(found[-1]) if found else "none"


def _time_step(seen: dict[str, Any]) -> float:
    """In the second half, when the shares have settled."""
    marks = seen["marks"]
    (first, began), (last, ended) = marks[len(marks) // 2 - 1], marks[-1]
    return float((ended - began) / (last - first))


@contextlib.contextmanager
def _dividing_card(folder: Path) -> Iterator[dict[str, str]]:
    """Under CUDA's multi-process service processes compute side by side, each
    on its part of a card. This one changes no setting of the card, and serves
    only processes that have the variables of the context."""
    variables = {"CUDA_MPS_PIPE_DIRECTORY": str(folder),
                 "CUDA_MPS_LOG_DIRECTORY": str(folder)}
    control = partial(subprocess.run, env={**os.environ, **variables},
                      check=False)
    if not shutil.which(_SERVICE) or control([_SERVICE, "-d"]).returncode:
        raise Failure(f"--parts needs {_SERVICE}, which does not start")
    try:
        yield variables
    finally:
        control([_SERVICE], input=b"quit\n")


class Race:
    def __init__(self, runs: Runs, scene: str, cards: Sequence[Card],
                 is_small: bool) -> None:
        """`scene` is one of racer.py."""
        self._runs, self._cards = runs, cards
        self._seconds = 0 if is_small else _SECONDS
        self._plan = {"scene": scene, "is_small": is_small,
                      "device": "cuda" if cards[0].gpu else "cpu"}
        self._variables: dict[str, str] = {}  # of all processes

    def _start(self, cards: Sequence[Card], ranks: Sequence[dict[str, str]],
               launcher: Sequence[str] = (), **plan: Any) -> dict[str, Any]:
        return self._runs.race(
            {**self._plan, **plan, "parts": [x.part for x in cards if x.part]},
            [{**self._variables, **x} for x in ranks], launcher)

    def run_alone(self, card: Card, steps: int) -> dict[str, Any]:
        return self._start([card], [{_VISIBLE: card.gpu}], steps=steps)

    def run_together(self, cards: Sequence[Card], steps: int,
                     may_rest: bool) -> dict[str, Any]:
        gpus = ",".join(dict.fromkeys(x.gpu for x in cards))
        return self._start(cards, [{_VISIBLE: gpus}],
                           self._runs.launch(len(cards), may_rest),
                           steps=steps)

    def _run_ddp(self, cards: Sequence[Card], share: float) -> dict[str, Any]:
        """NCCL refuses two ranks on one card, unless it takes them for two
        hosts. They then talk over sockets."""
        return self._start(cards, [
            {_VISIBLE: card.gpu, "RANK": str(rank), "NCCL_SOCKET_IFNAME": "lo",
             "GLOO_SOCKET_IFNAME": "lo",
             **({"NCCL_HOSTID": str(rank)} if card.part else {})}
            for rank, card in enumerate(cards)], steps=_LEAST_STEPS,
            share=share)

    def run(self, has_ddp: bool) -> Finish:
        with contextlib.ExitStack() as stack:
            if self._cards[0].part:
                self._variables = stack.enter_context(
                    _dividing_card(self._runs.make_folder()))
            (fast, first), (slow, second) = sorted(
                (_time_step(self.run_alone(x, _FIRST_STEPS)), x)
                for x in self._cards)
            cards, bound = [first, second], 1 + fast / slow
            steps = max(math.ceil(self._seconds / fast), _LEAST_STEPS)
            seen = self.run_together(cards, steps, may_rest=True)
            of_ddp = ""
            try:
                if has_ddp:
                    ddp = self._run_ddp(cards, 1 / bound)
                    of_ddp = f"; DDP has {fast / _time_step(ddp):.2f}"
            except Failure:
                of_ddp = "; DDP does not run here"
        return Finish(fast, bound, fast / _time_step(seen),
                      find_estimate(seen["output"]), of_ddp)
