# SPDX-License-Identifier: Apache-2.0
"""The experiments of `run`. A suite is a module, or a folder of modules.

A module lists its experiments in `TABLES`, and is found by itself:

    def rows(runs: Runs) -> Iterator[list[str]]:
        for v in MNIST.variants:
            cells = runs.bench(MNIST, v)
            yield [v.label(), runs.accuracy(cells)]

    TABLES = [Table("short-name", "Its heading in the page",
                    ["policy", "accuracy, %"], rows)]
"""
import importlib
import pkgutil

from runs import Table


def find() -> dict[str, dict[str, Table]]:
    """Returns all tables, by the name of their suite and then by their own."""
    suites: dict[str, dict[str, Table]] = {}
    for found in pkgutil.walk_packages(__path__, f"{__name__}."):
        if not found.ispkg:
            suite = found.name.split(".")[1].replace("_", "-")
            for table in importlib.import_module(found.name).TABLES:
                suites.setdefault(suite, {})[table.name] = table
    return suites
