# SPDX-License-Identifier: Apache-2.0
"""What changes the verdict although the gradients of the shares are right."""
import json
import sys
import weakref
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from ebsp import _abi, _process
from ebsp._checks.comparison import Cause
from ebsp._error import Error
from ebsp._group.group import Group
from ebsp._membership import drift
from ebsp._membership.metadata import Metadata

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._checks.torch.carried import Carried, describe_carried  # noqa: E402
from ebsp._checks.torch.verdict import Verdict  # noqa: E402
from ebsp._state.torch.tensors import Tensors  # noqa: E402
from ebsp._state.torch.untrained import Untrained  # noqa: E402

DIFFERENT = [_abi.REPORT_DIFFERENT, _abi.REPORT_WARNING]
LOSSES = []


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
        note = json.dumps([told, {}, None, None, [], None, None]).encode()
        notes.read(SimpleNamespace(notes={0: note}))
    assert replica.rates == [lead]
    assert list_reports(group) == reports


@pytest.mark.parametrize("has_trainer, has_windows, remedy", [
    (False, False, "ebsp.windows"), (True, True, "accumulate_grad_batches"),
    (True, False, "all_gather")])
def test_only_a_trainer_with_windows_is_told_to_accumulate(
        group, has_trainer, has_windows, remedy):
    verdict = Verdict(Mock(group=group, has_trainer=has_trainer))
    if has_windows:
        verdict.leave_to_trainer()
    verdict.blame(Cause.COUPLED_SAMPLES)
    assert remedy in group.client.report.call_args.args[1]
    verdict.blame(Cause.BATCH_NORM)
    assert list_reports(group) == DIFFERENT * 2
    warning = group.client.report.call_args.args[1]
    assert "--batch-norm sync" in warning


@pytest.mark.parametrize("is_inside, n_new, reports", [
    (True, 0, DIFFERENT), (False, 1, DIFFERENT),
    (False, 0, [_abi.REPORT_UNCHECKED])])
def test_a_pass_on_unknown_samples_proves_nothing(group, is_inside, n_new,
                                                  reports):
    run = Mock(group=group, is_whole=bool)
    run.epochs.is_inside, run.passes.current.n_new = is_inside, n_new
    verdict = Verdict(run)
    verdict._take(Cause.STATISTIC, gathers=False)
    assert list_reports(group) == reports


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


class Meter:
    total = 0

    def add(self, x):
        self.total += x


class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.layer, self.seen, self.meter = torch.nn.GRU(1, 1), 0, Meter()
        self.register_buffer("count", torch.tensor(0))

    def forward(self, x, habit):
        if habit == "attribute":
            self.seen += len(x)
        elif habit == "buffer":
            self.count += len(x)
        elif habit == "global":
            LOSSES.append(x)
        elif habit == "object":
            self.meter.add(len(x))
        return self.layer(x)[0].mean()


@pytest.mark.parametrize("habit",
                         [None, "attribute", "buffer", "global", "object"])
def test_what_a_step_leaves_in_the_script_is_noticed(habit):
    model = Model()
    before = describe_carried(model.modules(), has_loop=False)
    model(torch.ones(2, 1, 1), habit).backward()
    with torch.no_grad():
        for x in model.parameters():
            x -= x.grad
    assert (describe_carried(model.modules(), False) != before) == bool(habit)


def finds_change(look, length, n_steps):
    """`look` gets the step, and `length` is that of an epoch."""
    carried = Carried(lambda: look(step))
    for step in range(n_steps):
        if carried.has_changed(step // length, step, (step + 1) % length == 0):
            return True
    return False


@pytest.mark.parametrize("length, warm_up, n_steps", [
    (4, 4, 8), (4, 22, 24), (1, 5, 7), (1000, 998, 1000), (1000, 100, 200),
    (4, 900, 1000)])
def test_state_may_begin_to_change_late(length, warm_up, n_steps):
    assert finds_change(lambda x: max(x, warm_up), length, n_steps)


@pytest.mark.parametrize("length", [2, 50, 3200])
def test_looks_are_rare_and_allow_changes_between_epochs(length):
    look = Mock(side_effect=lambda x: x // length)
    assert not finds_change(look, length, 3200)
    assert look.call_count < 170


def test_an_iterator_counts_as_changed():
    model = Model()
    model.seen = (x for x in range(9))
    assert finds_change(lambda _: describe_carried([model], False), 2, 2)


def test_a_look_at_the_loop_finds_its_total_and_keeps_no_batch():
    def look():
        return tuple(describe_carried([], has_loop=True))  # a list would count

    total, batch = 0, torch.ones(2)
    before, last = look(), weakref.ref(batch)
    batch = torch.ones(2)
    assert last() is None
    # An older Python does not show a function's variables without a trace.
    assert (look() == before) == (sys.version_info >= (3, 13))
    total += len(batch)
    assert look() != before
