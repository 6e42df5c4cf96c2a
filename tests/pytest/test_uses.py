# SPDX-License-Identifier: Apache-2.0
"""Which lines of a script count as a use of its outputs and labels."""
import copy
import io
import threading

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._follow import readings  # noqa: E402
from ebsp._follow.uses import Turn, Uses  # noqa: E402

SCORES, LABELS = "call 1 of Linear:1", "batch/1"


def in_thread(function):
    thread = threading.Thread(target=function)
    thread.start()
    thread.join()


def by_ebsp(function):
    with readings.unwatched():
        function()


# Each gets the scores, the labels, and a dictionary that lasts.
USES = {
    "item": (lambda x, y, _: (x.argmax(1) == y).sum().item(), SCORES, LABELS),
    "numpy": (lambda x, y, _: x.detach().numpy(), SCORES),
    "branch": (lambda x, y, _: 1 if y.any() else 0, LABELS),
    "format": (lambda x, y, _: f"{x.max():.2f}", SCORES),
    "print": (lambda x, y, _: str(y), LABELS),
    "equal": (lambda x, y, _: torch.equal(y, torch.ones(2).long()), LABELS),
    "loop": (lambda x, y, _: ["abc"[i] for i in y], LABELS),
    "file": (lambda x, y, _: torch.save(x, io.BytesIO()), SCORES),
    "copy": (lambda x, y, _: copy.deepcopy(y), LABELS),
    "selection": (lambda x, y, _: len(x[x > 0]), SCORES),
    "thread": (lambda x, y, _: in_thread(lambda: y + 1), LABELS),
    "sum": (lambda x, y, kept: kept.update(n=kept.get("n", 0) + y), LABELS),
    "row": (lambda x, y, kept: kept.setdefault("n", torch.zeros(3, 2))[0].add_(
        y), LABELS),
    "list": (lambda x, y, kept: kept.setdefault("all", []).append(
        x.detach()), SCORES),
    "loss": (lambda x, y, _: (x - y[:, None]).square().mean().backward(),),
    "sizes": (lambda x, y, _: (x.view(-1, x.size(-1)), y.shape, len(y)),),
    "variable": (lambda x, y, kept: kept.setdefault("first", x),),
    "buffer": (lambda x, y, kept: kept.setdefault("y", torch.ones(2)).copy_(
        y),),
    "constant": (lambda x, y, kept: kept.setdefault("w", torch.ones(())).to(
        x).item() + torch.ones_like(x).sum().item(),),
    "own look": (lambda x, y, _: by_ebsp(lambda: (y.tolist(), int(y[0]))),)}


@pytest.mark.parametrize("is_skipped", [False, True])
@pytest.mark.parametrize("name", USES)
def test_a_use_is_noticed_and_nothing_else(name, is_skipped):
    (each, *expected), uses, kept = USES[name], Uses(), {}
    model = torch.nn.Linear(4, 3)
    for _ in range(3):
        uses.begin(Turn(watches=True, observes=not is_skipped), keeps=False)
        x, y = uses.take_batch([torch.randn(2, 4), torch.tensor([0, 2])],
                               is_skipped, is_skipped, False, False)
        uses.enter(x)
        uses.identify(model, 1)
        uses.leave(outputs := [model(x)], is_skipped)
        each(outputs[0], y, kept)
        uses.end()
    if is_skipped:  # a list of cached values counts when it is read
        str(kept.get("all"))
    assert uses.used == set(expected)
    assert uses.has_misled == (is_skipped and bool(expected))
    uses.flows.unmark_all()
    assert type(outputs[0]) is type(y) is torch.Tensor


TRACES = {
    "number": (lambda x, kept: kept.update(n=kept.get("n", 0) + x.item()), 0),
    "variable": (lambda x, kept: kept.update(last=x), 0),
    "sum": (lambda x, kept: kept.update(n=kept.get("n", 0) + x), 1),
    "read sum": (lambda x, kept: (
        x.item(), str(kept.setdefault("n", torch.zeros(())).add_(x))), 1),
    "list": (lambda x, kept: kept.setdefault("all", []).append(x), 1),
    "sum of a step": (lambda x, kept: kept.setdefault(
        "n", torch.zeros(())).zero_().add_(x), 0),
    "rows": (lambda x, kept: kept.update(rows=list(x.repeat(300))), 1),
    "thread": (lambda x, kept: in_thread(x.item), 1)}


@pytest.mark.parametrize("n_steps", [2, 100])
@pytest.mark.parametrize("name", TRACES)
def test_a_tensor_from_an_earlier_step_leaves_a_trace(name, n_steps):
    (each, expected), uses, kept = TRACES[name], Uses(), {}
    model = torch.nn.Linear(4, 3)
    for _ in range(n_steps):
        uses.end_step()
        uses.end()
        uses.begin(Turn(traces=True), keeps=False)
        uses.enter(x := torch.randn(2, 4))
        uses.identify(model, 1)
        uses.leave(outputs := [model(x)], True)
        each(outputs[0].sum().detach(), kept)
    assert uses.has_old_traces() == expected
    assert not (uses.used or uses.has_misled)
    uses.flows.unmark_all()
