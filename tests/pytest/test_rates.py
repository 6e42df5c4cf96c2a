# SPDX-License-Identifier: Apache-2.0
"""A schedule that the state lacks does not pass in silence."""
from typing import Any
from unittest.mock import Mock

import pytest

from ebsp._lockstep.rates import Rates


@pytest.mark.parametrize("before, own, after, is_doubted", [
    ("1234", "4", "456", False), ("1234", "4", "423", True),
    ("1234", "4", "412", True), ("11", "1", "12", False),
    ("123123", "3", "312", False), ("987", "6", "66", True),
    ("1234", "9", "56", False), ("1234", "4", "451", False)])
def test_rates_go_on_from_the_state(before: str, own: str, after: str,
                                    is_doubted: bool) -> None:
    group = Mock(leads=True)
    lead, resumed = Rates(group), Rates(group)
    for rate in before:
        lead.note([rate])
    resumed.load({"rates": lead.save([rate]), "final": False}, [own], False)
    for rate in after:
        resumed.note([rate])
    assert group.doubt.called == is_doubted


def test_a_newcomer_with_rates_of_its_own_is_doubted_as_the_lead() -> None:
    group = Mock(leads=False)
    Rates(group).note_astray()
    assert not group.doubt.called
    group.call_on_taking_lead.call_args.args[0]()
    assert group.doubt.called


def test_only_objects_that_steer_are_looked_into() -> None:
    torch = pytest.importorskip("torch", reason="needs: torch")
    from ebsp.torch._lockstep.steering import list_steering

    def write(self: Any) -> None:
        self.held.param_groups[0]["lr"] = 0

    def read(self: Any) -> None:
        print(self.held.param_groups[0]["lr"])

    def steers(held: Any, other: Any = None, **methods: Any) -> bool:
        x = type("Tool", (), methods)()
        vars(x).update(held=held, other=other, count=0)
        return "count" in list_steering(x, [opt])

    model = torch.nn.Linear(1, 1)
    opt = torch.optim.SGD(model.parameters(), 1)
    assert steers(opt, update=write) and steers([opt], step=read)
    assert steers(opt.param_groups, step=read)
    assert steers(opt, model, step=write)
    assert not (steers(opt, log=read) or steers(None, step=write))
    assert not (steers(opt, [model], fit=write)
                or steers(opt, model, step=read))
