# SPDX-License-Identifier: Apache-2.0
"""Workers swing pendulums, and update a shared model of them when it is due.

    ebsp run -n 2 -p asp -- python3 dynamics.py
    ebsp run -n 2 -p asp -- python3 dynamics.py --alpha 0

Each worker plans its moves with the model.  It fits the model anew when errors
have piled up, the sooner the more new states it visits (Ji et al., When to
update your model, arXiv:2210.08349).  Half way the pendulum's mass doubles.
"""
import argparse
from collections.abc import Iterator
from typing import Any

import numpy as np
from numpy.typing import NDArray

import ebsp

Array = NDArray[Any]

SECONDS, TORQUE, NOISE = 0.05, 2, 0.01  # of a move
EPISODE = 200  # moves, after which the pendulum starts anywhere
PLANS, HORIZON = 64, 10
CHECK, LEAST, MOST = 50, 150, 500  # moves between two checks, and two fits
STORED = 1000  # states whose hull is measured

# The columns of the history, which has a row for each move.
ANGLE, SPEED, ACTION, CHANGE, ERROR = range(5)


def features(angle: Any, speed: Any, action: Any) -> Array:
    """The change of the speed is linear in these.  At angle 0 it stands up."""
    return np.stack([np.sin(angle), speed, action], axis=-1)


def true_model(mass: float) -> Array:
    return np.multiply(SECONDS, [15, -0.1, 3 / mass])


def wrap(angle: Any) -> Any:
    return (angle + np.pi) % (2 * np.pi) - np.pi


def plan(rng: np.random.Generator, model: Array, angle: float,
         speed: float) -> float:
    """Random shooting: returns the first action of the best random plan."""
    actions = rng.uniform(-TORQUE, TORQUE, (HORIZON, PLANS))
    angles, speeds = np.full(PLANS, angle), np.full(PLANS, speed)
    cost = np.zeros(PLANS)
    for action in actions:
        speeds += features(angles, speeds, action) @ model
        angles += SECONDS * speeds
        cost += wrap(angles) ** 2 + 0.1 * speeds ** 2
    return float(actions[0, cost.argmin()])


def hull_area(points: Array) -> float:
    """Returns the area of the convex hull, by Andrew's monotone chain."""
    ordered = [complex(x, y) for x, y in sorted(points.tolist())]
    hull: list[complex] = []
    for side in ordered, ordered[::-1]:
        chain: list[complex] = []
        for p in side:
            while len(chain) > 1 and cross(chain[-1] - chain[-2],
                                           p - chain[-2]) <= 0:
                chain.pop()
            chain.append(p)
        hull += chain[:-1]
    return sum(map(cross, hull, hull[1:] + hull[:1])) / 2


def cross(a: complex, b: complex) -> float:
    return a.real * b.imag - a.imag * b.real


class Trigger:
    """Says when the model is to be fitted anew."""

    def __init__(self, alpha: float) -> None:
        self._alpha = alpha
        self._sum = self._area = 0.0
        self._fitted = 0  # the move of the last fit

    def is_due(self, history: Array) -> bool:
        since = len(history) - self._fitted
        if since % CHECK:
            return False
        area = hull_area(history[-STORED:, [ANGLE, SPEED]])
        growth = area / self._area if self._area else 1
        self._area = area
        self._sum += np.log1p(growth * history[self._fitted:, ERROR].mean())
        if since < LEAST or (self._sum <= self._alpha and since < MOST):
            return False
        self._sum, self._fitted = 0, len(history)
        return True


def swing(rng: np.random.Generator, model: Array, history: Array,
          trigger: Trigger) -> Iterator[int]:
    """Fills the history, and yields its length whenever a fit is due."""
    for move in range(len(history)):
        if move % EPISODE == 0:
            angle, speed = rng.uniform(-np.pi, np.pi), rng.uniform(-1, 1)
        mass = 1 if 2 * move < len(history) else 2
        action = plan(rng, model, angle, speed)
        seen = features(angle, speed, action)
        change = float(seen @ true_model(mass)) + rng.normal(scale=NOISE)
        error = abs(seen @ model - change)
        history[move] = angle, speed, action, change, error
        speed += change
        angle = wrap(angle + SECONDS * speed)
        if trigger.is_due(history[:move + 1]):
            yield move + 1


def learn(seed: int, moves: int, alpha: float) -> tuple[Array, list[int]]:
    """Returns this worker's history, and the moves at which it has fitted."""
    rng = np.random.default_rng([seed, ebsp.rank() + 1])
    model, history, fits = np.zeros(3), np.zeros((moves, 5)), []
    due = swing(rng, model, history, Trigger(alpha))
    for move in ebsp.join({"model": model}, due, epochs=1):
        last = history[:move][-MOST:].T
        fit = np.linalg.lstsq(features(last[ANGLE], last[SPEED], last[ACTION]),
                              last[CHANGE], rcond=None)[0]
        # Whole fits of several workers would add up, and overshoot.
        model += (fit - model) / ebsp.workers()
        ebsp.step()
        fits.append(move)
    return history, fits


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--alpha", type=float, default=0.2,
                        help="the sum of errors that causes a fit; 0: one "
                        f"every {LEAST} moves")
    parser.add_argument("--moves", type=int, default=6000)
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()

    history, fits = learn(args.seed, args.moves, args.alpha)
    if ebsp.rank() == 0:
        print("fits at moves:", *fits)
        print(f"mean error: {history[:, ERROR].mean():.4f}")


if __name__ == "__main__":
    main()
