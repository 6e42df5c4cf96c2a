# SPDX-License-Identifier: Apache-2.0
"""Meetings from script to script, among real processes."""
import multiprocessing
import time

import pytest

from ebsp import _tree
from ebsp._group import direct
from ebsp._group.meetings import Meetings

pytestmark = pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")

N, N_MEETINGS, ODD = 3, 9, 4
FORK = multiprocessing.get_context("fork")


class Member:
    """The run answers when all have made a call, as for an optional one."""

    n_changes = 0

    def __init__(self, rank, barrier, notes):
        self.rank, self.barrier, self._notes = rank, barrier, notes
        self._before_next, self.n_calls = [], 0
        self.call_before_next = self._before_next.append

    def count_wait(self, ns):
        assert ns >= 0

    def try_exchange(self, what, note):
        while self._before_next:
            self._before_next.pop()()
        self.n_calls += 1
        self._notes[self.rank] = what, _tree.join(note)
        self.barrier.wait()
        found = self._notes.copy()
        self.barrier.wait()
        if any(x != what for x, _ in found.values()):
            return {}
        return {rank: memoryview(found[rank][1]) for rank in range(N)}


def play(disturb, stride=1):
    """Returns for each member what it has heard, and its calls to the run.
    `disturb` comes before one meeting of the last, and may replace that.
    The places are `stride` apart."""
    def take_part(member):
        meetings, heard = direct.Direct(member, Meetings(member)), []
        for i in range(N_MEETINGS):
            if (i, member.rank) == (ODD, N - 1) and disturb(member):
                heard.append([])
                continue
            note = [_tree.Part.of(bytes([i, member.rank]))]
            found = meetings.meet("a test", (0, 0, stride * i, 0), note,
                                  is_last=i == N_MEETINGS - 1)
            heard.append([tuple(x) for x in found.values()])
        results[member.rank] = heard, member.n_calls

    with FORK.Manager() as manager:
        shared = FORK.Barrier(N, timeout=60), manager.dict()
        results = manager.dict()
        members = [FORK.Process(target=take_part, args=[Member(rank, *shared)])
                   for rank in range(N)]
        for member in members:
            member.start()
        for member in members:
            member.join()
        return [results[rank] for rank in range(N)]


def list_notes(without=None):
    return [[] if i == without else [(i, rank) for rank in range(N)]
            for i in range(N_MEETINGS)]


@pytest.fixture(autouse=True)
def near(monkeypatch):
    monkeypatch.setenv("EBSP_NEAR", "1")
    monkeypatch.setattr(direct, "_PATIENCE", 600)


def test_only_the_first_and_the_last_meeting_pass_the_run():
    """Two further calls make the sockets."""
    assert play(lambda _: False) == [(list_notes(), 4)] * N


@pytest.mark.parametrize("variable, value", [("EBSP_NEAR", "0"),
                                             ("EBSP_HOOK_SLOWED", "1")])
def test_all_pass_it_from_afar_or_under_emulation(monkeypatch, variable,
                                                  value):
    monkeypatch.setenv(variable, value)
    assert play(lambda _: False) == [(list_notes(), N_MEETINGS + 1)] * N


def test_a_member_that_makes_another_call_is_not_waited_for():
    def go_elsewhere(member):
        return not member.try_exchange("an all-reduce", [])

    assert play(go_elsewhere) == [(list_notes(without=ODD), 6)] * N


@pytest.mark.parametrize("stride", [1, 0, -1])
def test_all_hear_a_member_that_comes_after_their_patience(monkeypatch,
                                                           stride):
    """A layer may run twice, and a model may begin again."""

    def come_late(member):
        while member.barrier.n_waiting < N - 1:
            time.sleep(0.01)

    monkeypatch.setattr(direct, "_PATIENCE", 0.05)
    assert [x for x, _ in play(come_late, stride)] == [list_notes()] * N
