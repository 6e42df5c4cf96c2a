# SPDX-License-Identifier: Apache-2.0
"""A resumed script goes on with its new settings, at the run's place in the
schedule."""
from types import SimpleNamespace

import pytest

from ebsp import _tree

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._state.torch.replica import Replica  # noqa: E402
from ebsp._state.torch.tensors import Tensors  # noqa: E402

pytestmark = pytest.mark.filterwarnings("ignore")
schedulers = torch.optim.lr_scheduler


class Halving:
    """A scheduler of a script's own, with its own name for the rate."""

    def __init__(self, opt):
        self.optimizer, self.n = opt, 0
        self.peaks = [x["lr"] for x in opt.param_groups]

    def step(self):
        self.n += 1
        for group, peak in zip(self.optimizer.param_groups, self.peaks):
            group["lr"] = peak / 2 ** self.n

    def state_dict(self):
        return {"n": self.n, "peaks": self.peaks}

    def load_state_dict(self, state):
        vars(self).update(state)


def by_hand(opt):
    def decay():
        for group in opt.param_groups:
            group["lr"] *= 0.7
    return SimpleNamespace(step=decay)


SCHEDULES = {
    "none": lambda opt: SimpleNamespace(step=lambda: None),
    "by hand": by_hand, "own": Halving,
    "step": lambda opt: schedulers.StepLR(opt, 2, 0.1),
    "lambda": lambda opt: schedulers.LambdaLR(opt, lambda n: n / 10),
    "cosine": lambda opt: schedulers.CosineAnnealingLR(opt, 12, 0.01),
    "cycle": lambda opt: schedulers.OneCycleLR(
        opt, [x["lr"] for x in opt.param_groups], 12),
    "warm-up": lambda opt: schedulers.SequentialLR(opt, [
        schedulers.LinearLR(opt, total_iters=7),
        schedulers.ExponentialLR(opt, 0.9)], [7])}


def make(schedule="none", rate=0.1, **options):
    """The second group keeps the rate that the first one has by default."""
    model = torch.nn.Linear(3, 2)
    opt = torch.optim.Adam([{"params": [model.weight], "lr": rate},
                            {"params": [model.bias]}], 0.1, **options)
    scheduler = SCHEDULES[schedule](opt)
    return SimpleNamespace(opt=opt, scheduler=scheduler, replica=Replica(
        Tensors(model, [opt]), None, [opt], None, ()))


def train(script, n_steps=5):
    rates = []
    for _ in range(n_steps):
        rates += script.replica.get_rates()
        for group in script.opt.param_groups:
            group["params"][0].grad = torch.ones_like(group["params"][0])
        script.opt.step()
        script.scheduler.step()
    return rates


def resume(first, script, without=""):
    """A worker loads its state twice."""
    state = _tree.unpack(memoryview(_tree.join(_tree.pack(
        first.replica.save()))))
    state.pop(without, None)
    for _ in range(2):
        named = script.replica.revise_settings(state)
        script.replica.load(state, False)
    return named


@pytest.mark.parametrize("schedule", SCHEDULES)
def test_a_new_rate_follows_the_schedule_also_after_another_resume(schedule):
    first, alone = make(schedule), make(schedule, 0.03)
    train(first), train(alone)
    second, third = make(schedule, 0.03), make(schedule, 0.03)
    used, unused = resume(first, second)
    assert "lr=" in used and not unused
    if hasattr(alone.scheduler, "get_last_lr"):
        assert second.scheduler.get_last_lr() == pytest.approx(
            alone.scheduler.get_last_lr())
    assert resume(second, third) == ("", "")
    expected = pytest.approx(train(alone), rel=1e-12)
    assert train(second) == expected
    assert train(third) == expected


@pytest.mark.parametrize("schedule", SCHEDULES)
@pytest.mark.parametrize("without", ["", "settings"])  # as older checkpoints
def test_the_same_settings_give_the_same_bits(schedule, without):
    first, second = make(schedule), make(schedule)
    train(first)
    assert resume(first, second, without)[0] == ""
    assert train(second) == train(first)


def test_other_numbers_are_used_but_no_switch_that_the_state_lacks():
    first = make()
    train(first)
    second = make(weight_decay=0.1, betas=(0.5, 0.9), amsgrad=True)
    assert resume(first, second) == (
        "betas=[0.5, 0.9] in place of [0.9, 0.999], weight_decay=0.1 in place "
        "of 0", "amsgrad=False in place of True")
    group = second.opt.param_groups[0]
    assert (group["betas"], group["weight_decay"]) == ((0.5, 0.9), 0.1)
    train(second)


def test_a_script_that_has_loaded_its_own_checkpoint_has_no_new_rate():
    first, second = make("by hand"), make("by hand")
    train(first, 2)
    second.opt.load_state_dict(first.opt.state_dict())
    second.replica = Replica(second.replica._tensors, None, [second.opt], None,
                             ())
    train(first)
    assert resume(first, second)[0] == ""
    assert train(second) == train(first)
