# SPDX-License-Identifier: Apache-2.0
"""Reinforcement learning that filters its prompts and reuses its answers.

    ebsp run -n 2 -p bsp -- python3 reinforce.py
    ebsp run -n 2 -p bsp -- python3 reinforce.py --reuse 1 --no-filter

A table of logits stands in for a language model.  It answers each prompt with
three tokens, and is rewarded if all are right.  Answers are what costs time in
a real model, so each serves several steps, and none is drawn for prompts that
are always or never solved (Motif-2-12.7B-Reasoning, arXiv:2512.11463).
"""
import argparse
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

import ebsp

Array = NDArray[Any]

PROMPTS, LENGTH, TOKENS = 200, 3, 8
GROUPS, ANSWERS = 16, 8  # prompts of a round, and answers to each
LOW, HIGH = 0.72, 1.4  # beyond these ratios an answer pushes no further
RATE = 10


def softmax(logits: Array) -> Array:
    p = np.exp(logits - logits.max(-1, keepdims=True))
    return np.asarray(p / p.sum(-1, keepdims=True))


def answer(rng: np.random.Generator, logits: Array, n: int) -> Array:
    """Draws n answers for each prompt, as (prompt, answer, place, one-hot)."""
    noise = rng.gumbel(size=(len(logits), n, LENGTH, TOKENS))
    return np.asarray(np.eye(TOKENS)[(logits[:, None] + noise).argmax(-1)])


def reward(answers: Array, right: Array) -> Array:
    return np.asarray((answers * right[:, None]).sum(-1).prod(-1))


def log_probability(logits: Array, answers: Array) -> Array:
    """Returns the mean over the tokens of each answer."""
    chosen = (softmax(logits)[:, None] * answers).sum(-1)
    return np.asarray(np.log(chosen).mean(-1))


@dataclass
class Round:
    """A worker's answers, and what it knew when it drew them."""
    prompts: Array
    answers: Array
    advantage: Array
    old: Array  # their log_probability

    def ratio(self, logits: Array) -> Array:
        now = log_probability(logits[self.prompts], self.answers)
        return np.asarray(np.exp(now - self.old))

    def gradient(self, logits: Array) -> Array:
        """Returns that of the mean of min(s a, clip(s) a), for its prompts."""
        s, a = self.ratio(logits), self.advantage
        factor = np.where(s * a <= s.clip(LOW, HIGH) * a, s * a, 0)
        score = self.answers - softmax(logits[self.prompts])[:, None]
        return np.asarray((factor[..., None, None] * score).sum(1)
                          / (LENGTH * factor.size))


def draw_round(rng: np.random.Generator, logits: Array, right: Array,
               kept: Array) -> Round:
    prompts = rng.choice(kept, GROUPS, replace=False)
    answers = answer(rng, logits[prompts], ANSWERS)
    r = reward(answers, right[prompts])
    advantage = (r - r.mean(1)[:, None]) / (r.std(1)[:, None] + 1e-6)
    return Round(prompts, answers, advantage,
                 log_probability(logits[prompts], answers))


def train(seed: int, rounds: int, reuse: int,
          filters: bool) -> tuple[float, float]:
    """Returns the expected reward over all prompts, and the share of this
    worker's groups whose rewards were equal, and so taught nothing."""
    common = np.random.default_rng(seed)
    right = np.eye(TOKENS)[common.integers(TOKENS, size=(PROMPTS, LENGTH))]
    logits = right * np.linspace(0, 6, PROMPTS)[:, None, None]
    solved = reward(answer(common, logits, 5), right).sum(1)
    kept = np.flatnonzero((1 <= solved) & (solved <= 4) | (not filters))

    rng = np.random.default_rng([seed, ebsp.rank() + 1])
    wasted = 0
    for step in ebsp.join({"logits": logits}, range(rounds * reuse), epochs=1):
        if step % reuse == 0:
            drawn = draw_round(rng, logits, right, kept)
            wasted += int(np.count_nonzero(~drawn.advantage.any(1)))
        logits[drawn.prompts] += RATE * drawn.gradient(logits)
        ebsp.step()
    expected = (softmax(logits) * right).sum(-1).prod(-1).mean()
    return float(expected), wasted / (rounds * GROUPS)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--reuse", type=int, default=4, choices=range(1, 65),
                        metavar="STEPS", help="that the same answers serve")
    parser.add_argument("--no-filter", action="store_true",
                        help="train on all prompts")
    parser.add_argument("--rounds", type=int, default=100)
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()

    expected, wasted = train(args.seed, args.rounds, args.reuse,
                             not args.no_filter)
    if ebsp.rank() == 0:
        print(f"groups of equal rewards: {wasted:.4f}")
        print(f"expected reward: {expected:.4f}")


if __name__ == "__main__":
    main()
