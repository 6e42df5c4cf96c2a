# SPDX-License-Identifier: Apache-2.0
"""The scenes and the contenders of bench/race.py, whose --help describes them.
"""
from __future__ import annotations

from statistics import mean
from typing import Any, Callable, NamedTuple

PHASE_SECONDS = 10
FIRST_KILL, KILL_SECONDS = 2, 30
ENDLESS = 1000  # epochs of a scene that race.py ends
PLAIN, WINDOWS, DDP = "race_plain.py", "race_windows.py", "race_ddp.py"
TRAINER, COST, APART = "race_trainer.py", "race_cost.py", "race_apart.py"
LOOP = "race_loop.py"
LENGTHS = "race_lengths.py"  # is also its own DDP script, and starts its ranks


class Scene(NamedTuple):
    net: str                   # a key of WORK in race_work.py
    speeds: list[list[float]]  # of each machine, in phases that alternate
    batch: int                 # samples in a mini-batch of the script alone
    steps: int                 # of the optimizer in an epoch
    contenders: str = "alone,ddp,by-hand,ebsp"
    script: str = PLAIN        # for one process
    window: int = 1            # mini-batches in a step
    epochs: int = 1
    evaluated: int = 0         # mini-batches after each epoch
    prepared: int = 0          # such mini-batches before the first, in LOOP
    # An emulated device of speed 1 takes so long for a pass and for a sample.
    pass_seconds: float = 0
    sample_seconds: float = 0
    token_seconds: float = 0
    sigma: float = 0           # of the logarithm of lengths, or of pass times
    shuffles: bool = True
    seconds: float = 0         # that are timed of a loop without an end
    heat: str = ""             # scenes of one heat run side by side
    takes_turns: bool = False  # only for a heat whose loops have an end
    policy: str = "balance"
    options: str = ""          # further ones of `ebsp run`
    has_kills: bool = False
    is_pinned: bool = False    # each worker to a processor
    has_busy_loop: bool = False  # on the processor of the last worker
    is_indivisible: bool = False  # no division beats the fastest alone

    @property
    def workers(self) -> int:
        return len(self.speeds[0])

    @property
    def bound(self) -> float:
        """The mean sum of the speeds, of which the fastest machine has 1."""
        moments = (self.seconds * (i + 0.5) / 1000 for i in range(1000))
        phases = (1 + int(moment / PHASE_SECONDS) for moment in moments)
        return 1.0 if self.is_indivisible else mean(
            sum(self.speeds[phase % len(self.speeds)]) for phase in phases)

    @property
    def kill_times(self) -> list[int]:
        times = range(FIRST_KILL, int(self.seconds), KILL_SECONDS)
        return list(times) if self.has_kills else []


_FOUR = Scene("tiny", [[1, 1, 0.4, 0.4]], 128, 100, sample_seconds=0.002)
_TRAINER = Scene("tiny", [[1, 0.4]], 1, 20, script=TRAINER, window=14,
                 epochs=2, evaluated=14, pass_seconds=0.1, heat="slow")
_USELESS = Scene("tiny", [[1, 1 / 2.7]], 2, 125, "alone,ebsp", epochs=2,
                 evaluated=8, heat="slow", is_indivisible=True)
# The workers count their steps in files of their own.
_WHOLE = Scene("tiny", [[1, 0.4]], 4, 16, script=LOOP, window=7, epochs=5,
               evaluated=56, sample_seconds=0.015, heat="whole",
               options="--no-protect-files")
_WHOLE_MORE = _WHOLE._replace(contenders="alone,ebsp", heat="whole-more")
_EQUAL = Scene("", [[1, 1]], 128, 30, "ddp,ebsp")
_TEXTS = Scene("texts", [[1, 1, 1, 1]], 1, 25, "ddp,rebalance,grouped,ebsp",
               LENGTHS, window=16, pass_seconds=0.03, token_seconds=0.0003,
               sigma=0.8)
_RANDOM = Scene("unforeseeable", [[1, 1, 1, 1]], 1, 25, "ddp,ebsp", WINDOWS,
                window=16, pass_seconds=0.1, sigma=0.8, shuffles=False,
                heat="random")
SCENES = {
    "unequal": _FOUR._replace(
        contenders="alone,ddp,by-hand,apart,ebsp,ebsp-ddp"),
    "changing": _FOUR._replace(speeds=[*_FOUR.speeds, [1, 0.4, 0.4, 0.4]],
                               epochs=ENDLESS, seconds=20),
    "kills": _FOUR._replace(contenders="alone,by-hand,ebsp", epochs=ENDLESS,
                            seconds=30, has_kills=True),
    "trainer-1": _TRAINER,
    "trainer-4": _TRAINER._replace(batch=4),
    "whole-skipped": _WHOLE,
    "whole-split": _WHOLE._replace(batch=28, window=1, evaluated=8),
    "whole-dealt": _WHOLE_MORE._replace(steps=112, window=1,
                                        policy="elasticbsp"),
    "whole-prepared": _WHOLE_MORE._replace(prepared=336),
    "useless-1": _USELESS._replace(sample_seconds=0.1),
    "useless-0": _USELESS._replace(speeds=[[1 / 2.7, 1]], pass_seconds=0.2),
    "half": Scene("cnn", [[1, 0.5]], 128, 100, "alone,ddp,by-hand,apart,ebsp",
                  evaluated=2, heat="half", takes_turns=True,
                  is_pinned=True, has_busy_loop=True),
    "lora": Scene("lora", [[1, 0.5]], 1, 12, script=WINDOWS, window=6,
                  evaluated=2, heat="lora", takes_turns=True,
                  is_pinned=True, has_busy_loop=True),
    "cost": _EQUAL._replace(net="small-tensors", batch=8, steps=300,
                            contenders="ebsp", script=COST,
                            policy="balance:leave_out=0"),
    "cnn": _EQUAL._replace(net="cnn"),
    "resnet18": _EQUAL._replace(net="resnet18", steps=10),
    "gpt": _EQUAL._replace(net="gpt", batch=24, steps=50),
    "large": _EQUAL._replace(net="large", batch=4, steps=6),
    "texts": _TEXTS,
    # Three ranks of DDP take 18 texts in a step, so they make 16 full steps.
    "texts-unequal": _TEXTS._replace(speeds=[[1, 0.5, 0.25]], steps=18,
                                     heat="texts-unequal"),
    "random": _RANDOM,
    "random-far": _RANDOM._replace(contenders="ebsp",
                                   options="--net all:delay=20"),
    "steady": _RANDOM._replace(sigma=0, steps=30, heat="steady"),
    # Nothing sleeps here. The times are estimates for the calculations.
    "texts-lora": Scene("lora-prose", [[1, 1]], 1, 8,
                        f"alone,{_TEXTS.contenders}", LENGTHS, window=8,
                        pass_seconds=0.1, token_seconds=0.005,
                        heat="texts-lora", takes_turns=True,
                        is_pinned=True),
}


def whole(n: int, speeds: list[float]) -> list[int]:
    return [n] * len(speeds)


def equal(n: int, speeds: list[float]) -> list[int]:
    return by_speed(n, [1] * len(speeds))


def by_speed(n: int, speeds: list[float]) -> list[int]:
    """Each piece goes where it is done first, but every rank needs one."""
    counts = [1] * len(speeds)
    for _ in range(n - len(speeds)):
        ends = [(count + 1) / speed for count, speed in zip(counts, speeds)]
        counts[ends.index(min(ends))] += 1
    return counts


class Contender(NamedTuple):
    launcher: str  # "alone", "ranks", or the options of `ebsp run`
    # Gives each rank its samples of a mini-batch, or its passes of a window.
    divide: Callable[[int, list[float]], list[int]]
    script: str = ""  # default: that of the scene
    sampling: str = "sequential"  # the train_sampling_strategy of LENGTHS

    def find_script(self, scene: Scene) -> str | None:
        """Returns None if it cannot take part in the scene."""
        if scene.script != LENGTHS:
            script = self.script or scene.script
            return None if script == LENGTHS else script
        is_plain_ddp = self == CONTENDERS["ddp"]
        fits = is_plain_ddp or self.script in ("", LENGTHS)
        return LENGTHS if fits else None


CONTENDERS = {
    "alone": Contender("alone", whole),
    "ddp": Contender("ranks", equal, DDP),
    "rebalance": Contender("ranks", equal, LENGTHS, "batch_rebalance"),
    "grouped": Contender("ranks", equal, LENGTHS, "group_by_length"),
    "by-hand": Contender("ranks", by_speed, DDP),
    "apart": Contender("ranks", by_speed, APART),
    "ebsp": Contender("-p {policy}", whole),
    "ebsp-ddp": Contender("--ddp -p balance", equal, DDP),
    "bsp": Contender("-p bsp", equal, PLAIN),
    "elasticbsp": Contender("-p elasticbsp", equal, PLAIN),
}


def make_plan(scene: Scene, contender: Contender) -> dict[str, Any]:
    """What the scripts read from plan.json. A step lasts as long as its
    slowest part, so a division by hand goes by the lowest speeds."""
    speeds = [[1.0]] if contender.launcher == "alone" else scene.speeds
    lowest = [min(own) for own in zip(*speeds)]
    sizes, passes = whole(scene.batch, lowest), whole(1, lowest)
    if scene.window > 1:
        passes = contender.divide(scene.window, lowest)
    else:
        sizes = contender.divide(scene.batch, lowest)
    return {**scene._asdict(), "speeds": speeds, "sizes": sizes,
            "passes": passes, "fastest": lowest.index(max(lowest)),
            "phase_seconds": PHASE_SECONDS, "sampling": contender.sampling}
