# SPDX-License-Identifier: Apache-2.0
"""What the self-test tries. A check returns what it has found, or raises
Failure or Skip."""
from __future__ import annotations

import importlib.util
import math
from statistics import median
from typing import Any, Callable, Sequence

from .race import Card, Race, find_estimate, list_cards
from .runs import Failure, Outcome, Runs
from .scene import Scene, Worker

# How far two models may differ, as a share of how far the training has moved
# them. Another cut rounds otherwise: to 24, 11 or 8 bits. Parameters in
# bfloat16 also round each step, which is as small as their last bits.
_TOLERANCE = {"float32": 1e-3, "float16": 2e-2, "bfloat16": 2e-1}
_MOST_MEMORY = 1.1  # times that of the script alone
_LEAST_GAIN = 0.9  # a run that cannot gain is to cost less than a tenth
# balance waits for a loss of some seconds before it lets a worker rest. That
# has to be over in the first half of the run whose gain is measured.
_GAIN_SECONDS = 20

_SMALL = Scene()
# These measure time and memory. Those for a GPU need 1 to 1.5 GB of it.
_LARGE_ON_GPU = Scene(width=1024, depth=16, batch=8192, steps=60)
_LARGE_ON_CPU = Scene(width=256, depth=4, batch=256, steps=60)
# Two fast GPUs gain only where they compute much longer than they exchange.
_BUSY_ON_GPU = Scene(width=1024, depth=3, batch=1024, length=48, steps=60)


class Skip(Exception):
    """This machine lacks what a check needs, and the text says what."""


def _expect(is_right: bool, finding: str) -> str:
    if not is_right:
        raise Failure(finding)
    return finding


def _measure_error(seen: dict[str, Any], expected: dict[str, Any]) -> float:
    moved = math.dist(expected["first"], expected["last"])
    return math.dist(seen["last"], expected["last"]) / (moved or math.nan)


def _judge(errors: Sequence[float], precision: str,
           name: str = "the script alone") -> str:
    limit = _TOLERANCE[precision]
    return _expect(all(error <= limit for error in errors),
                   f"{max(errors):.1e} from {name} (limit {limit:.0e})")


def _compare(outcome: Outcome, expected: dict[str, Any], precision: str,
             name: str = "the script alone") -> str:
    return _judge([_measure_error(x, expected) for x in outcome.workers],
                  precision, name)


def _time_step(ends: Sequence[float]) -> float:
    """In the second half, when the shares have settled."""
    late = ends[len(ends) // 2:]
    return (late[-1] - late[0]) / (len(late) - 1) if late[1:] else math.inf


class Checks:
    """Two workers have a GPU each, or share the only one, or have none."""

    def __init__(self, runs: Runs, machine: dict[str, Any],
                 is_quick: bool, parts: Sequence[int] = ()) -> None:
        """With `parts` the race has these percentages of the first GPU."""
        self._runs, self._machine = runs, machine
        self._device, self._n_gpus = machine["device"], len(machine["gpus"])
        self._large = self._busy = _LARGE_ON_CPU
        if self._n_gpus and not is_quick:
            self._large, self._busy = _LARGE_ON_GPU, _BUSY_ON_GPU
        self._plain = Worker(self._device)
        # A GPU's convolutions round their factors to the bits of float16.
        self._of_convolutions = "float16" if self._n_gpus else "float32"
        self._cards = list_cards(self._n_gpus, parts)
        self._is_quick = is_quick or not self._n_gpus

    def _need_gpu(self) -> None:
        if not self._n_gpus:
            raise Skip("it needs a GPU")

    def _need_cuda(self) -> None:
        if self._device == "xpu":
            raise Skip("its program is written for CUDA")

    def _equal_alone(self, scene: Scene, lead: Worker,
                     other: Worker | None = None) -> str:
        outcome = self._runs.train(scene, [lead, other or lead])
        return _compare(outcome, self._runs.train_alone(scene, lead),
                        lead.precision)

    def cut(self) -> str:
        """mini-batches that are cut give the model of the script alone"""
        return self._equal_alone(_SMALL, self._plain)

    def whole(self) -> str:
        """so do whole mini-batches, with BatchNorm"""
        return self._equal_alone(Scene(batch=8, window=5), self._plain)

    def bfloat16(self) -> str:
        """so do parameters and gradients of 16 bits"""
        if not self._machine["bfloat16"]:
            raise Skip("the GPU has no bfloat16")
        return self._equal_alone(_SMALL, Worker(self._device, "bfloat16"))

    def scaler(self) -> str:
        """so does float16 with a GradScaler, whose first step overflows"""
        self._need_gpu()
        return self._equal_alone(_SMALL, Worker(self._device, "float16"))

    def processor(self) -> str:
        """so does such a GPU beside a worker on the processors"""
        self._need_gpu()
        return self._equal_alone(_SMALL, Worker(self._device, "float16"),
                                 Worker("cpu"))

    def spread(self) -> str:
        """so does a model on two GPUs beside a worker with one"""
        if self._n_gpus < 2:
            raise Skip("it needs two GPUs")
        spread = Worker(self._device, is_spread=True)
        outcome = self._runs.train(_SMALL, [spread, self._plain], options=(
            "--gpu-groups", f"0+1,{self._n_gpus - 1}"))
        return _compare(outcome, self._runs.train_alone(_SMALL, spread),
                        "float32")

    def unchanged(self) -> str:
        """so do loops that know nothing of ebsp"""
        self._need_cuda()
        cards, errors = [Card(self._cards[i].gpu) for i in (0, -1)], []
        for scene in "loop", "norm", "accumulate":
            race = Race(self._runs, scene, cards, is_small=True)
            seen = race.run_together(cards, _SMALL.steps, may_rest=False)
            errors.append(_measure_error(
                seen, race.run_alone(cards[0], _SMALL.steps)))
        return _judge(errors, self._of_convolutions)

    def resume(self) -> str:
        """so does a run that is stopped and resumed"""
        outcome = self._runs.train(_SMALL, [self._plain] * 2, "pause")
        _expect(0 < len(outcome.workers[0]["ends"]) < _SMALL.steps,
                "the run was not resumed in its middle")
        return _compare(outcome, self._runs.train_alone(_SMALL, self._plain),
                        "float32")

    def _survive(self, scene: Scene) -> Outcome:
        outcome = self._runs.train(scene, [self._plain] * 2, "kill")
        n_lost = outcome.summary["workers_lost"]
        _expect(n_lost == 1, f"{n_lost} workers were lost in place of one")
        return outcome

    def kill(self) -> str:
        """a killed worker is replaced, and no sample is lost"""
        scene = Scene(steps=24)
        outcome = self._survive(scene)
        n_lost = scene.steps * scene.batch - outcome.summary["samples"]
        _expect(n_lost == 0, f"{n_lost} samples were not trained on")
        largest = max(x["largest"] for x in outcome.workers)
        # Only a GPU may be full with the mini-batch of the script alone.
        _expect(largest <= scene.batch or not self._n_gpus,
                f"a share had {largest} samples of {scene.batch}")
        return _compare(outcome, outcome.workers[0], "float32", "the survivor")

    def memory(self) -> str:
        """a survivor and a replacement need no more than the script alone"""
        self._need_gpu()
        # With a small mini-batch a second copy of the model would stand out.
        scene = self._large._replace(batch=32, steps=12)
        alone = self._runs.train_alone(scene, self._plain)
        peaks = [x["peak"] for x in (*self._survive(scene).workers, alone)]
        return _expect(max(peaks) <= _MOST_MEMORY * peaks[-1],
                       "{:.1f} and {:.1f} MB, alone {:.1f} MB".format(
                           *(x / 1e6 for x in peaks)))

    def job(self) -> str:
        """ebsp train --device gives the model of the native engine"""
        first, native, own = (self._runs.train_job(*x) for x in (
            ("native", 1e-30), ("native", 0.02), (self._device, 0.02)))
        return _judge([math.dist(own, native) / math.dist(first, native)],
                      self._of_convolutions, "the native engine")

    def exchange(self) -> str:
        """measures how much of the exchange the backward pass hides"""
        scene = self._large._replace(steps=12, task="time_exchange")
        workers = self._runs.train(scene, [self._plain] * 2).workers
        # Each part of a step lasts as long as in its slowest worker.
        steps: list[list[float]] = [
            [max(part) for part in zip(*times)]
            for times in zip(*(x["times"] for x in workers))][2:]
        whole = median(exchange for _, exchange, _ in steps)
        added = median(both - only_pass for only_pass, _, both in steps)
        return (f"it takes {1e3 * whole:.1f} ms by itself, and adds "
                f"{1e3 * added:.1f} ms to a pass")

    def _time_alone(self, scene: Scene) -> float:
        return _time_step(self._runs.train_alone(scene, self._plain)["ends"])

    def _measure_gain(self, scene: Scene) -> tuple[float, str]:
        other = self._plain if self._n_gpus > 1 else Worker("cpu")
        outcome = self._runs.train(scene, [self._plain, other], may_rest=True)
        alone = self._time_alone(scene)
        gain = alone / _time_step(
            max((x["ends"] for x in outcome.workers), key=len))
        taken = " and ".join(str(len(x["ends"])) for x in outcome.workers)
        return gain, (
            f"{gain:.2f} times as fast as worker 0 alone "
            f"({1e3 * alone:.0f} ms a step); the run's estimate from its "
            f"start: {find_estimate(outcome.output)}; the workers took "
            f"{taken} steps")

    def gain(self) -> str:
        """the run is not slower than the first device alone"""
        steps = math.ceil(_GAIN_SECONDS / self._time_alone(self._busy))
        scene = self._busy._replace(steps=max(steps, self._busy.steps))
        gain, finding = self._measure_gain(scene)
        if not self._n_gpus:
            return (f"{finding}; not judged, because without a GPU the script "
                    "alone has the same processors")
        if gain < _LEAST_GAIN:  # the machine may have been busy for a while
            tries = sorted([(gain, finding), self._measure_gain(scene),
                            self._measure_gain(scene)])
            gain, finding = tries[1]
            finding += "; this is the median of " + ", ".join(
                f"{x:.2f}" for x, _ in tries)
        return _expect(gain >= _LEAST_GAIN,
                       f"{finding} (a gain below {_LEAST_GAIN} fails)")

    # ---- the race ----

    def _race(self, scene: str, has_ddp: bool = True) -> str:
        self._need_cuda()
        if len(self._cards) < 2:
            raise Skip("it needs two GPUs, or --parts")
        finish = Race(self._runs, scene, self._cards,
                      self._is_quick).run(has_ddp)
        if self._is_quick:
            return f"{finish.describe()}; not judged, as the model is tiny"
        return _expect(finish.gain >= _LEAST_GAIN, finish.describe())

    def loop(self) -> str:
        """races an unchanged loop with ViT-B"""
        return self._race("loop")

    def norm(self) -> str:
        """and with ResNet-50, whose BatchNorm is exact only under ebsp"""
        return self._race("norm")

    def accumulate(self) -> str:
        """and with GPT-2, which accumulates gradients"""
        return self._race("accumulate")

    def trainer(self) -> str:
        """and that model under the Trainer of Hugging Face"""
        if not all(map(importlib.util.find_spec,
                       ("transformers", "accelerate"))):
            raise Skip("it needs transformers and accelerate")
        return self._race("trainer", has_ddp=False)


RACE = "loop", "norm", "accumulate", "trainer"
CHECKS: dict[str, Callable[[Checks], str]] = {x.__name__: x for x in (
    Checks.cut, Checks.whole, Checks.bfloat16, Checks.scaler, Checks.processor,
    Checks.spread, Checks.unchanged, Checks.resume, Checks.kill, Checks.memory,
    Checks.job, Checks.exchange, Checks.gain, Checks.loop, Checks.norm,
    Checks.accumulate, Checks.trainer)}
