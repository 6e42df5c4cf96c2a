# SPDX-License-Identifier: Apache-2.0
"""An entry of the generator's tables."""
from __future__ import annotations

from textwrap import dedent


class Idiom:
    """One way in which scripts do a thing.

    `slots` have its code, by the places where that goes (template.py).

    `has` lists traits. An idiom is combined with none that has a trait which
    it `avoids`. The judge knows these traits:

        cut       the line or an option cuts the mini-batches at the loader
        limited   by ebsp-limits(7) a run may doubt it, or refuse to resume
        noise     the model depends on chance, so the samples are compared
        unseen    "What no run can see" in ebsp-limits(7) lists the idiom
        memory    that list has it for a trainer whose run has a takeover
        takeover  a process that began late may save the model
        stops     another model may end sooner, or save other files

    `excuse` is a word. The model may differ if the verdict has that word
    behind "apart from". An idiom's `weight` makes it more frequent.
    """

    def __init__(self, *, has: str = "", avoids: str = "", excuse: str = "",
                 weight: int = 1, **slots: str) -> None:
        self.has, self.avoids = set(has.split()), set(avoids.split())
        self.excuse, self.weight = excuse, weight
        self.slots = {name: dedent(code).strip("\n")
                      for name, code in slots.items()}

    def goes_with(self, other: Idiom) -> bool:
        return not (self.has & other.avoids or other.has & self.avoids)
