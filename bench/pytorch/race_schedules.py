# SPDX-License-Identifier: Apache-2.0
"""How long passes of known costs would take without any overhead.

A cost is the time of a pass on a device of speed 1. Each schedule returns the
time of one step.
"""
from __future__ import annotations

from typing import Callable, TypeVar

Item = TypeVar("Item")
Schedule = Callable[[list[float], list[float]], float]


def split(items: list[Item], size: int) -> list[list[Item]]:
    return [items[i:i + size] for i in range(0, len(items), size)]


def equal_counts(costs: list[float], speeds: list[float]) -> float:
    return max(sum(costs[rank::len(speeds)]) / speed
               for rank, speed in enumerate(speeds))


def queue(costs: list[float], speeds: list[float]) -> float:
    """The device that is free first takes the next pass."""
    ends = [0.0] * len(speeds)
    for cost in costs:
        rank = ends.index(min(ends))
        ends[rank] += cost / speeds[rank]
    return max(ends)


def longest_first(costs: list[float], speeds: list[float]) -> float:
    """Each pass goes to the device that would finish it first."""
    ends = [0.0] * len(speeds)
    for cost in sorted(costs, reverse=True):
        end, rank = min((ends[i] + cost / speed, i)
                        for i, speed in enumerate(speeds))
        ends[rank] = end
    return max(ends)


def time_steps(schedule: Schedule, costs: list[float], window: int,
               speeds: list[float]) -> float:
    return sum(schedule(step, speeds) for step in split(costs, window))


def compare(costs: list[float], window: int,
            speeds: list[float]) -> dict[str, float]:
    """How many times as fast as one device each schedule is."""
    return {schedule.__name__:
            sum(costs) / time_steps(schedule, costs, window, speeds)
            for schedule in (equal_counts, queue, longest_first)}
