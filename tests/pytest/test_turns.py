# SPDX-License-Identifier: Apache-2.0
"""One worker of a machine goes first in main_process_first."""
import contextlib
import os
import subprocess
import sys
import types
from pathlib import Path

import pytest

from ebsp import _turns, main_process_first
from ebsp._client import whereabouts
from ebsp._patch import turns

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
    monkeypatch.setenv("EBSP_TURNS", os.urandom(8).hex())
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


@pytest.mark.parametrize("block, expected", [
    (main_process_first, [True, False]), (_turns.take_turn, [False, False])])
def test_only_a_finished_block_needs_no_turn(block, expected):
    for other, n_visits in (contextlib.nullcontext, 1), (other_worker, 2):
        _turns._n_visits.clear()  # as in another worker
        with other():
            entered = [enters(block) for _ in range(n_visits)]
    assert entered == expected


def test_worker_0_is_waited_for_but_only_once_in_vain(monkeypatch):
    monkeypatch.setattr(_turns, "_has_gone_first", False)
    monkeypatch.setenv("EBSP_RANK", "1")
    _turns._mark_done("shown")  # as the agent of worker 0 does
    assert not enters()
    _turns.time.sleep = lambda seconds: None
    assert enters()
    _turns.time.sleep = refuse_to_wait
    assert enters()


def test_the_agent_hears_of_the_block_until_it_is_left(monkeypatch):
    monkeypatch.setenv("EBSP_RANK", "0")
    with _turns._open() as agent:
        agent.bind(_turns.make_address("place-0"))
        agent.setblocking(False)
        with pytest.raises(KeyError), main_process_first():
            line = f"test_turns.py:{sys._getframe().f_lineno - 1}"
            raise KeyError
        assert [agent.recv(100).decode() for _ in range(3)] == [
            f"it waits for its turn at {line}",
            f"it runs the block at {line} first", ""]


def test_a_worker_that_has_joined_tells_the_run_of_its_wait():
    def look(seconds):
        raise Waits(whereabouts.describe(sys._getframe(1), is_away=True))

    _turns.time.sleep = look
    with other_worker(), pytest.raises(Waits, match="waits for its turn, at"):
        with main_process_first():
            pass


def test_a_block_that_has_failed_is_not_finished():
    for other, error in ((contextlib.nullcontext, KeyError),
                         (other_worker, Waits)):
        _turns._n_visits.clear()
        with other(), pytest.raises(error), main_process_first():
            raise KeyError


def test_another_run_and_a_script_alone_do_not_wait(monkeypatch):
    with other_worker():
        with monkeypatch.context() as patch:
            patch.setenv("EBSP_TURNS", "other")
            assert enters()
        monkeypatch.delenv("EBSP_TURNS")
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
