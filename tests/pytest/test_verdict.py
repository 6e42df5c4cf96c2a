# SPDX-License-Identifier: Apache-2.0
"""What changes the verdict although the gradients of the shares are right."""
import json
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from ebsp import _abi, _process
from ebsp._error import Error
from ebsp._group.group import Group
from ebsp._membership import drift
from ebsp._membership.metadata import Metadata

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._checks.torch.verdict import Verdict  # noqa: E402
from ebsp._state.torch.tensors import Tensors  # noqa: E402
from ebsp._state.torch.untrained import Untrained  # noqa: E402

DIFFERENT = [_abi.REPORT_DIFFERENT, _abi.REPORT_WARNING]


@pytest.fixture
def group(monkeypatch):
    """Worker 1 of two, which does not lead."""
    monkeypatch.setattr(_process, "has_told_rank", lambda: False)
    group = Group(Mock(**{"memory.rank": 1, "start.least": 1}), None)
    group.lead, group.size, group.is_member = 0, 2, True
    return group


def list_reports(group):
    return [x.args[0] for x in group.client.report.call_args_list]


@pytest.mark.parametrize("own, lead, scene, reports", [
    (0.5, 0.25, "", DIFFERENT),
    (1.0, 0.25, "", DIFFERENT),
    (0.25 + 1e-9, 0.25, "", []),
    (0.5, 0.25, "newcomer", []),
    (1.0, 0.25, "lead's part", []),
    (0.5, 0.25, "lead's part", [_abi.REPORT_UNCHECKED]),
    (1.0, 0.25, "lead's part, plateau", DIFFERENT)])
def test_unequal_rates_need_an_explanation(group, own, lead, scene, reports):
    replica = Mock(get_rates=lambda: replica.rates,
                   set_rates=lambda rates: setattr(replica, "rates", rates),
                   has_stepped_plateau=lambda: "plateau" in scene)
    notes = Metadata(group, replica, None, None, lambda: scene == "newcomer",
                     Mock())
    if "lead's part" in scene:
        notes.expect_lead_part()
    for replica.rates, told in ([1.0], [1.0]), ([own], [lead]):
        note = json.dumps([told, {}, None, None, False, [], None, None])
        notes.read(SimpleNamespace(notes={0: note.encode()}))
    assert replica.rates == [lead]
    assert list_reports(group) == reports


@pytest.mark.parametrize("has_trainer, is_cut, owner, worst", [
    (False, True, None, _abi.REPORT_UNCHECKED),
    (False, False, None, _abi.REPORT_WATCHED),
    (True, True, SimpleNamespace(), _abi.REPORT_WATCHED),
    (True, False, SimpleNamespace(), _abi.REPORT_WATCHED),
    (True, True, torch.nn.Linear(1, 1), None),
    (True, False, torch.nn.Linear(1, 1), None)])
def test_a_verdict_claims_only_what_a_test_covers(group, has_trainer, is_cut,
                                                  owner, worst):
    """A SimpleNamespace counts as an object of the script."""
    run = Mock(group=group, owners=[owner], is_divided=lambda: is_cut,
               is_whole=lambda: not is_cut)
    run.tensors.whole, run.collectives.has_own_batch = (torch.nn.Identity(),
                                                        not is_cut)
    group.client.memory.workers = 1  # so that no noise is looked for
    verdict = Verdict(run)
    if has_trainer:
        verdict.on_trainer_pass(None, None, None)
    verdict.on_backward(Mock(n_new=1), [])
    assert set(list_reports(group)) - {_abi.REPORT_SAME} == {worst} - {None}


def check_drift(group, monkeypatch, fingerprint=1, machine="own", norm=1.0,
                own="own"):
    """The arguments before the last describe the lead."""
    replica = Mock(steps=[1], machine=own, fingerprint=lambda: 1,
                   measure_untrained=lambda: {"count": 1.0},
                   find_difference=lambda *_: "weight")
    lead = [fingerprint, machine, False, {"best": 9.0, "count": norm}]
    group.gather = lambda what, own: {0: lead, 1: own}
    monkeypatch.setattr(drift, "give_values_to_all",
                        Mock(side_effect=lambda *given: given[-1]({})))
    checks = drift.Drift(group, replica)
    checks.load([1, 1])
    checks.check_if_due(False)


def test_only_equal_machines_blame_the_script_for_drift(group, monkeypatch):
    check_drift(group, monkeypatch, 2, "other")
    drift.give_values_to_all.assert_called()
    assert list_reports(group) == [_abi.REPORT_UNCHECKED, _abi.REPORT_WARNING]
    with pytest.raises(Error, match="more than rounding"):
        check_drift(group, monkeypatch, 2)


def test_compiled_code_may_explain_drift_on_equal_machines(group, monkeypatch):
    machine = "own" + drift.COMPILED
    check_drift(group, monkeypatch, 2, machine, own=machine)
    assert list_reports(group) == [_abi.REPORT_UNCHECKED, _abi.REPORT_WARNING]


def test_untrained_tensors_are_compared(group, monkeypatch):
    check_drift(group, monkeypatch)
    assert list_reports(group) == []
    check_drift(group, monkeypatch, norm=3.0)
    assert list_reports(group) == [_abi.REPORT_UNCHECKED]


def test_a_change_without_a_version_is_measured():
    model = torch.nn.Sequential(torch.nn.BatchNorm1d(2))
    model.codes = torch.nn.Parameter(torch.zeros(1), requires_grad=False)
    for name in "count", "mask", "cache":
        model.register_buffer(name, torch.tensor(0), name != "cache")
    untrained = Untrained(Tensors(model, []))
    assert untrained.measure_changed() == {}
    model(torch.ones(3, 2))
    for x in model.codes, model.count, model.cache:
        x.data.add_(2)
    assert untrained.measure_changed() == {"codes": 2, "count": 2}
