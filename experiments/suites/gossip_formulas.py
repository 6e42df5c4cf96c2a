# SPDX-License-Identifier: Apache-2.0
"""Two experiments of docs/gossip.md again, computed without ebsp.

They tell whether a figure follows from the method or from ebsp's code.
"""
from collections.abc import Iterator

from runs import Runs, Table


def rows(runs: Runs) -> Iterator[list[str]]:
    # The other suites must not need NumPy.
    from gossip_numpy import Samples, Workers, keep_apart, mix_late

    try:
        mnist = runs.find_mnist()
        train, test = Samples(mnist, "train"), Samples(mnist, "t10k")
    except OSError as error:
        raise SystemExit(error)
    seeds = range(len(runs.seeds))
    for epochs, lr in (5, 0.1), (5, 0.5), (40, 0.1):
        values = [keep_apart(Workers(train, 0, seed),
                             1 if runs.quick else epochs, lr)
                  for seed in seeds]
        yield [f"`consensus=3`, {epochs} epochs, rate {lr}", "distance",
               runs.interval(values, 3)]
    for late in 0, 0.5:
        values = [mix_late(Workers(train, 0.5, seed), 1 if runs.quick else 3,
                           late, test) for seed in seeds]
        yield [f"`topology=complete,late={late}`", "merged",
               runs.interval(values, 1)]


TABLES = [Table("numpy", "The same formulas in NumPy",
                ["run", "figure", "NumPy"], rows)]
