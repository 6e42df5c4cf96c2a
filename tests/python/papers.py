# SPDX-License-Identifier: Apache-2.0
"""What must hold of the programs in examples/papers: papers.py NAME, as the
workers of a run or alone."""
import sys
from pathlib import Path

import numpy as np

import ebsp

sys.path.append(str(Path(__file__).resolve().parents[2] / "examples/papers"))


def cocoa():
    """The shared prediction is that of the shared solution, and one worker
    finds the solution of least norm in one step."""
    from cocoa import make_problems, own_columns, solve
    a, w = make_problems(1)
    alone = ebsp.workers() == 1
    x, v = solve(a, a @ w, own_columns(25), 1 if alone else 60)
    # Shared arrays have the precision of float32.
    assert np.allclose(v, a @ x, atol=1e-4)
    assert np.allclose(v, a @ w, atol=1e-3)
    assert np.allclose(x, np.linalg.pinv(a) @ a @ w, atol=1e-6) == alone


def own_rates():
    """With one rate from the start it is gradient descent on all data."""
    from own_rates import descend, gradient, make_data, smoothness
    data = [make_data(1, rank) for rank in range(ebsp.workers())]
    x, steps = descend(*data[ebsp.rank()], np.inf)
    a, y = map(np.concatenate, zip(*data))
    rate = 1 / np.mean([smoothness(rows) for rows, _ in data])
    expected = np.zeros_like(x)
    for _ in range(steps):
        expected -= rate * gradient(a, y, expected)
    assert steps > 10 and np.allclose(x, expected, atol=1e-4)


def codistill():
    """The table teaches a worker nothing if only that worker fills it."""
    from codistill import Network, train
    gradient, norms = Network.gradient, []

    def record(*arguments):
        result = gradient(*arguments)
        norms.append(max(np.abs(g).max() for g in result))
        return result

    Network.gradient = record
    train(1, 20, 1)
    assert min(norms[::2]) > 1e-3
    assert (max(norms[1::2]) < 1e-6) == (ebsp.workers() == 1)


def reinforce():
    """The ratio is 1 in the first step on new answers, and only there."""
    from reinforce import Round, train
    ratio, gaps = Round.ratio, []

    def record(*arguments):
        s = ratio(*arguments)
        gaps.append(np.abs(s - 1).max())
        return s

    Round.ratio = record
    train(1, 5, 4, True)
    assert [gap == 0 for gap in gaps] == [True, False, False, False] * 5


def dynamics():
    """A worker alone fits seldom while its model is right, and soon after the
    mass has changed.  With others that depends on their speed."""
    from dynamics import ERROR, LEAST, MOST, NOISE, hull_area, learn
    square = np.array([[0, 0], [2, 0], [1, 1], [2, 3], [0, 3], [1, 0]])
    assert hull_area(square) == 6
    history, fits = learn(1, 2400, 0.2)
    waits = np.diff([0, *fits])
    assert LEAST <= waits.min() and waits.max() <= MOST
    if ebsp.workers() == 1:
        assert fits[:3] == [LEAST, LEAST + MOST, LEAST + 2 * MOST]
        assert waits[3] < MOST
        assert history[-100:, ERROR].mean() < 2 * NOISE


globals()[sys.argv[1]]()
Path(f"passed-{ebsp.rank()}").touch()
