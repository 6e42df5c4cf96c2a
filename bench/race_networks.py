# SPDX-License-Identifier: Apache-2.0
"""The scenes of `race_links.py --scenes`, and the bound for their cables."""
from __future__ import annotations

from typing import Collection, NamedTuple

ITEM_BYTES = {"float32": 4, "bfloat16": 2}
NOBODY_RESTS = "balance:leave_out=0"


class Setting(NamedTuple):
    """Hosts and a model. The first host has the coordinator."""

    workers: tuple[int, ...]  # of each host
    mbit: tuple[int, ...]     # of each cable, each way
    parameters: int
    seconds: float            # of a whole mini-batch on one device
    dtype: str = "float32"
    delay_ms: int | None = None  # of the first cable, each way
    script: str = "race_sleeper.py"


class Scene(NamedTuple):
    setting: Setting
    policy: str = "balance"
    warm_up: int = 6     # steps of ebsp that are not timed
    start: str = "ebsp"  # a way of race_routes.bash
    has_ddp: bool = True


def at_distance(delay_ms: int) -> Scene:
    return Scene(Setting((0, 1, 1), (200,) * 3, 10**6, 1, delay_ms=delay_ms),
                 NOBODY_RESTS, has_ddp=False)


def crowd(hosts: int) -> Scene:
    return Scene(Setting((2,) * hosts, (1000,) * hosts, 10**6, 1,
                         script="race_sleeper_numpy.py"),
                 NOBODY_RESTS, warm_up=3, has_ddp=False)


FOUR = Setting((1,) * 4, (200,) * 4, 3 * 10**6, 2.4)
POOR = FOUR._replace(mbit=(200, 200, 200, 50))
LAPTOP = Setting((0, 2), (20, 1000), 10**6, 1)
SCENES = {
    "four": Scene(FOUR),
    "pairs": Scene(FOUR._replace(workers=(2, 2), mbit=(200, 200))),
    "bfloat16": Scene(Setting((1, 1), (200, 200), 6 * 10**6, 1.2, "bfloat16")),
    "laptop": Scene(LAPTOP),
    "tunnel": Scene(LAPTOP, start="tunnel"),
    "poor-kept": Scene(POOR, NOBODY_RESTS, warm_up=3),
    "poor": Scene(POOR, warm_up=12),
    "near": at_distance(0),
    "far": at_distance(50),
    "crowd-8": crowd(4),
    "crowd-32": crowd(16),
}


def find_best_seconds(s: Setting, working: Collection[int]) -> float:
    """The least time of the busiest cable, if these hosts need an exact sum.

    Each of the n hosts sends at least one vector, and together they send
    2 (n - 1). A coordinator without workers can take a part x of the sum: it
    then sends n x vectors, and saves the others (n - 2) x.
    """
    n = len(working)
    if n < 2:
        return 0
    rates = [s.mbit[host] for host in working]
    help_rate = 0 if 0 in working else s.mbit[0] * (n - 2) / n
    megabits = s.parameters * ITEM_BYTES[s.dtype] * 8 / 1e6
    return megabits * max(1 / min(rates),
                          2 * (n - 1) / (sum(rates) + help_rate))
