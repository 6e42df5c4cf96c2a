# SPDX-License-Identifier: Apache-2.0
"""The workers of a machine take turns in main_process_first."""
import contextlib
import os
import subprocess
import sys
import types
from pathlib import Path

import pytest

from ebsp import _turns, main_process_first
from ebsp._libraries import turns

PACKAGE = Path(_turns.__file__).parent
# It has a child that outlives it, as the process of a loader may.
HOLDER = """
import os, sys, ebsp
with ebsp.main_process_first():
    if os.fork() == 0:
        print("inside", flush=True)
    sys.stdin.read()
"""


class Waits(Exception):
    pass


def refuse_to_wait(seconds):
    raise Waits


@pytest.fixture(autouse=True)
def worker(monkeypatch):
    monkeypatch.setenv("EBSP_WORKER", "x")
    monkeypatch.setenv("EBSP_SCRIPT_SEED", os.urandom(8).hex())
    monkeypatch.setenv("PYTHONPATH", str(PACKAGE.parent))
    monkeypatch.setattr(_turns, "time",
                        types.SimpleNamespace(sleep=refuse_to_wait))


@contextlib.contextmanager
def other_worker(env=None):
    with subprocess.Popen([sys.executable, "-c", HOLDER], env=env,
                          stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as process:
        assert process.stdout.readline() == b"inside\n"
        yield process


def enters(block=main_process_first):
    with contextlib.suppress(Waits), block():
        return True
    return False


def test_a_worker_waits_until_the_first_one_has_died():
    with other_worker() as first:
        assert not enters()
        first.kill()
        first.wait()
        assert enters()


def test_another_run_and_a_script_alone_do_not_wait(monkeypatch):
    with other_worker():
        with monkeypatch.context() as patch:
            patch.setenv("EBSP_SCRIPT_SEED", "other")
            assert enters()
        monkeypatch.delenv("EBSP_WORKER")
        assert enters()


def test_inner_blocks_and_children_do_not_wait_for_the_outer_block():
    with main_process_first(), other_worker():
        assert enters()
        assert _turns.held
    assert not _turns.held


def test_a_worker_that_waits_for_the_run_lets_the_next_one_in():
    outside = dict(os.environ)
    with main_process_first():
        _turns.give_up()
        with other_worker(outside):
            assert not _turns.held


def test_the_block_of_a_library_takes_turns():
    module = types.ModuleType(__name__)

    class Fabric:
        def rank_zero_first(self, local=False):
            return contextlib.nullcontext()

    module.Fabric = Fabric
    turns.install(module)
    with other_worker():
        assert not enters(lambda: Fabric().rank_zero_first(local=True))
    assert enters(Fabric().rank_zero_first)
