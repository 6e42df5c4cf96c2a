# SPDX-License-Identifier: Apache-2.0
"""The rank and the number of workers do not contradict themselves."""
import operator

import pytest

pytest.importorskip("torch", reason="needs: torch")

from ebsp._collectives.torch.per_share import RankOfRole, Workers  # noqa: E402


@pytest.mark.parametrize("role", [0, 1])
def test_a_rank_compares_and_prints_as_one_number(role):
    rank = RankOfRole.of(0, lambda: role == 0)
    for name in "eq", "ne", "lt", "le", "gt", "ge":
        compare = getattr(operator, name)
        for n in -1, 0, 1, 2:
            assert compare(rank, n) == compare(role, n)
            assert compare(n, rank) == compare(n, role)
    assert str(rank) == f"{rank:d}" == str(role)
    assert bool(rank) == bool(role)


@pytest.mark.parametrize("number", [0, 1, 2])
@pytest.mark.parametrize("leads", [False, True])
def test_only_the_lead_is_in_a_set_with_0(number, leads):
    assert (RankOfRole.of(number, lambda: leads) in {0, -1}) == leads


def test_both_divisions_by_the_workers_give_the_share():
    for whole in range(1, 40):
        for share in range(1, whole + 1):
            workers = Workers(1, lambda _: 1 / (share / whole))
            assert whole / workers == pytest.approx(share)
            assert len(range(whole // workers)) == share
    assert 9 // Workers(1, lambda _: 4.0) == 2
