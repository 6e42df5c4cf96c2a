# SPDX-License-Identifier: Apache-2.0
"""What the programs of tests/bats/python*.bats share."""
import atexit
import gc
import itertools
import os
import sys
import time
import unittest
from pathlib import Path

import ebsp

# Collecting PyTorch's modules at the end would take a fifth of a program's
# time. No test needs Triton, which reports leaks if it is not collected.
atexit.register(gc.freeze)
sys.modules["triton"] = None


def refused(pattern):
    """A context that must end with an ebsp.Error."""
    return unittest.TestCase().assertRaisesRegex(ebsp.Error, pattern)


def warned(pattern):
    """A context that must give this warning."""
    return unittest.TestCase().assertWarnsRegex(UserWarning, pattern)


def count_when_let():
    """Numbers for a stream. Worker 1 gets the third when the file `go` exists.
    The first is slow, because a newcomer enters a very young stream at once.
    """
    time.sleep(0.3)
    yield from range(2)
    if os.environ["EBSP_RANK"] == "1":
        Path("reads").touch()
        wait_until(Path("go").exists)
    yield from itertools.count(2)


def wait_until(holds):
    deadline = time.monotonic() + 200
    while not holds():
        assert time.monotonic() < deadline, f"not {holds}"
        time.sleep(0.02)


def wait_for(file):
    wait_until(Path(file).exists)


def record(samples):
    """Appends the numbers of trained samples to the file "trained"."""
    with open("trained", "a") as file:
        file.write("".join(f"{int(i)}\n" for i in samples))


def passed():
    """Tells the test that this worker has come to the end of its checks."""
    Path(f"passed-{ebsp.rank()}").touch()
