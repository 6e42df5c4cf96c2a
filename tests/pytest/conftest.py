# SPDX-License-Identifier: Apache-2.0
"""Seeds the property tests, and prints TAP in place of pytest's own report if
that is switched off (`-p no:terminal`)."""
import os
import random
import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).parents[2] / "python"))

SEED = int(os.environ.get("EBSP_TEST_SEED", "1"), 0)
TRIALS = 200


@pytest.fixture
def trials(request):
    """A random generator for each trial of a property. pytest shows the seed
    if the test fails."""
    print(f"EBSP_TEST_SEED={SEED}")
    return [random.Random(f"{SEED} {request.node.name} {i}")
            for i in range(TRIALS)]


class Tap:
    def __init__(self):
        self.count = 0

    def pytest_collectreport(self, report):
        if not report.passed:
            self.show(report)

    def pytest_runtest_logreport(self, report):
        if report.when == "call" or not report.passed:
            self.show(report)

    def pytest_sessionfinish(self):
        print(f"1..{self.count}")

    def show(self, report):
        self.count += 1
        line = f"ok {self.count} - {report.nodeid.rpartition('/')[2]}"
        if report.skipped:
            line += f" # SKIP {report.longrepr[2].removeprefix('Skipped: ')}"
        elif report.failed:
            details = f"{report.longreprtext}\n{report.capstdout}".splitlines()
            line = "\n# ".join([f"not {line}", *details])
        print(line, flush=True)


def pytest_configure(config):
    config.addinivalue_line(
        "markers", "newest: alters the methods of the locked trainers")
    if config.pluginmanager.is_blocked("terminal"):
        config.pluginmanager.register(Tap())
