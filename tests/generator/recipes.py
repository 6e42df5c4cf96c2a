# SPDX-License-Identifier: Apache-2.0
"""Chooses an idiom of each dimension for a seed.

Most faults need only two idioms to meet. So each of the first seeds prefers
the pairs that the seeds before it lack, and together they have all pairs.

Some idioms mask the others: with noise the files cannot be compared, and after
a kill they may differ. Such a script covers only the pairs with that idiom.
"""
from __future__ import annotations

import random
from dataclasses import dataclass
from itertools import combinations
from typing import Iterable

from idioms import DIMENSIONS
from idioms.idiom import Idiom
from template import WITNESS, Template

COVERING_SEEDS = 300

Choice = tuple[str, str]  # a dimension, and the name of one of its idioms
Pair = tuple[Choice, Choice]  # in alphabetical order

IDIOMS = {(dimension, name): idiom for dimension, table in DIMENSIONS.items()
          for name, idiom in table.items()}
PLAINEST = {x: next(iter(table)) for x, table in DIMENSIONS.items()}
MASKING = {x for x in IDIOMS if IDIOMS[x].has & {"noise", "kill"}}
_PARTNERS = {a: {b for b in IDIOMS
                 if a[0] != b[0] and IDIOMS[a].goes_with(IDIOMS[b])}
             for a in IDIOMS}


@dataclass(frozen=True)
class Recipe:
    seed: int
    names: dict[str, str]  # by dimension

    def __str__(self) -> str:
        """Leaves out the plainest idioms."""
        return " ".join(f"{x}={self.names[x]}" for x in DIMENSIONS
                        if self.names[x] != PLAINEST[x])

    @property
    def idioms(self) -> list[Idiom]:
        return [IDIOMS[x, self.names[x]] for x in DIMENSIONS]

    @property
    def template(self) -> Template:
        witness = [WITNESS] if self.has("noise") else []
        return Template([Idiom(seed=str(self.seed)), *self.idioms, *witness])

    def has(self, trait: str) -> bool:
        return any(trait in idiom.has for idiom in self.idioms)

    def is_unchanged_loop(self) -> bool:
        """Such a script repeats its finished steps after --resume."""
        return self.has("loop") and not self.has("cut")

    def is_valid(self) -> bool:
        return all(a.goes_with(b) for a, b in combinations(self.idioms, 2))


def list_pairs(choices: Iterable[Choice]) -> set[Pair]:
    return set(combinations(sorted(choices), 2))


def list_covered(choices: list[Choice]) -> set[Pair]:
    masking = MASKING.intersection(choices)
    return {pair for pair in list_pairs(choices) if masking <= set(pair)}


def _complete(chosen: list[Choice], lacking: set[Pair],
              rng: random.Random) -> list[Choice] | None:
    """Adds the other dimensions, or returns None if no script has `chosen`."""
    fitting = set(IDIOMS).intersection(*(_PARTNERS[x] for x in chosen))
    open_dimensions = sorted({dimension for dimension, _ in fitting})
    if len(chosen) + len(open_dimensions) < len(DIMENSIONS):
        return None
    if not fitting:
        return chosen
    counted = MASKING.intersection(chosen) or chosen

    def rank(new: Choice) -> tuple[bool, int, float]:
        gain = sum((min(x, new), max(x, new)) in lacking for x in counted)
        masks = bool(lacking) and new in MASKING
        return masks, -gain, rng.expovariate(IDIOMS[new].weight)

    dimension = rng.choice(open_dimensions)
    candidates = sorted(x for x in fitting if x[0] == dimension)
    for choice in sorted(candidates, key=rank):
        if whole := _complete([*chosen, choice], lacking, rng):
            return whole
    return None


def _choose(seed: int, lacking: set[Pair]) -> Recipe:
    """Removes from `lacking` what it has covered or has found impossible."""
    rng, whole = random.Random(seed), None
    while not whole:
        start = list(rng.choice(sorted(lacking))) if lacking else []
        whole = _complete(start, lacking, rng)
        lacking -= list_covered(whole or start)
    return Recipe(seed, dict(whole))


_made: list[Recipe] = []
_lacking = {(a, b) for a, b in list_pairs(IDIOMS) if b in _PARTNERS[a]}


def make_recipe(seed: int) -> Recipe:
    if seed >= COVERING_SEEDS:
        return _choose(seed, set())
    while len(_made) <= seed:
        _made.append(_choose(len(_made), _lacking))
    return _made[seed]
