# SPDX-License-Identifier: Apache-2.0
"""Gradients that are added up during the backward pass are those of the script
alone. Each case has parameters of its own in one model, and is one step. The
layers alternate between the devices of a worker, three at a time."""
import argparse
import os
import signal
from unittest import mock

parser = argparse.ArgumentParser()
parser.add_argument("--cpu", default="", help="the ranks that have no device")
parser.add_argument("--kill", action="store_true", help="the last rank")
options = parser.parse_args()
RANK = int(os.environ["EBSP_RANK"])
if str(RANK) in options.cpu:
    os.environ["CUDA_VISIBLE_DEVICES"] = ""

import standin  # noqa: E402 (it reads the variable)
import torch  # noqa: E402
from torch import nn  # noqa: E402
from torch.utils.checkpoint import checkpoint  # noqa: E402

import ebsp.torch as ebsp  # noqa: E402
from common import passed  # noqa: E402
from ebsp._abi import COLLECT_EARLY  # noqa: E402
from ebsp._client.client import Client  # noqa: E402
from ebsp._sync.torch import buckets  # noqa: E402

WIDTH, state = 128, standin.state
device = "cuda" if torch.cuda.is_available() else "cpu"
# Buckets of half a layer, however fast the steps are.
buckets._FIRST_FLOATS = buckets._LEAST_FLOATS = buckets._MOST_FLOATS = 8192
if device == "cpu":  # a card has to ignore that the run wants few buckets
    buckets._MANY_FLOATS = 8192


class Slow(torch.autograd.Function):
    """Its backward pass takes time on the device, so the host gets ahead."""

    @staticmethod
    def forward(ctx, x):
        return x.clone()

    @staticmethod
    def backward(ctx, gradient):
        if device == "cuda":
            with torch.cuda.device(gradient.device):
                standin.spend(0.005)
        return gradient.clone()


class Model(nn.Module):
    def __init__(self):
        super().__init__()
        self.layers = nn.ModuleList(nn.Linear(WIDTH, WIDTH) for _ in range(24))
        self.small = nn.ParameterList(torch.randn(WIDTH) for _ in range(40))
        self.offset = nn.Parameter(torch.randn(WIDTH * WIDTH))
        self.narrow = nn.Linear(WIDTH, 4 * WIDTH).bfloat16()

    def forward(self, x, layers=slice(None)):
        for layer in self.layers[layers]:
            x = x.to(layer.weight.device)
            x = x + Slow.apply(layer(x).tanh()) / 4
        return x.to(device)


def plain(x, rows):
    (model(x) * sum(model.small)).square().mean().backward()


def aliased(x, rows):
    """The gradient of `offset` has the memory of one that is read later."""
    wide = model(x).mean(0).expand(WIDTH, WIDTH)
    both = Slow.apply(Slow.apply(wide)).add(model.offset.view(WIDTH, WIDTH))
    (both * torch.full_like(both, 2)).sum().backward()


def partly(x, rows):
    """Only the first sample reaches the last layers."""
    y = model(x, slice(12))
    loss = y.square().sum()
    if rows[0] == 0:
        loss = loss + model(y[:1], slice(12, None)).square().sum()
    (loss / len(x)).backward()


def halves(x, rows):
    model.narrow(x.bfloat16()).float().square().mean().backward()


def twice(x, rows):
    x = model(x.requires_grad_())
    checkpoint(model, x, use_reentrant=True).square().mean().backward()


def run(case, n=12, begin=None, is_alone=False):
    """Returns the gradients, after `begin` has made those before the pass."""
    rows = torch.arange(n) if is_alone else ebsp.share(torch.arange(n))
    for parameter in model.parameters():
        parameter.grad = None
        parameter.grad = begin and begin(parameter)
    state.peak = state.used
    before = state.used
    case(data[rows].to(device), rows)
    growth = state.peak - before
    return [x.grad if x.grad is None else x.grad.cpu()
            for x in model.parameters()], growth


def die_after_a_sum(client, timeout_ms, take=Client.take_early_sums):
    arrived = take(client, timeout_ms)
    if arrived and arrived[1]:
        os.kill(os.getpid(), signal.SIGKILL)
    return arrived


def lose_a_member():
    """The last rank puts off its call until it has got a part of the sum."""
    def await_sum(client, call, collect=Client.collect):
        while call.flags & COLLECT_EARLY:
            die_after_a_sum(client, 100)
        collect(client, call)

    if RANK == 2:
        Client.collect, Client.take_early_sums = await_sum, die_after_a_sum
    # The third worker's share is the last four of twelve samples.
    torch.testing.assert_close(run(plain)[0], without_third, **CLOSE)


torch.manual_seed(0)
model, data = Model().to(device), torch.randn(12, WIDTH)
if torch.cuda.device_count() > 1:
    for i, layer in enumerate(model.layers):
        layer.to(i // 3 % 2)
CLOSE = {"rtol": 1e-3, "atol": 1e-4}
SIZE = sum(x.nbytes for x in model.parameters())
CASES = [(plain, 12, None), (plain, 1, None), (aliased, 12, None),
         (partly, 12, None), (halves, 12, None),
         (plain, 12, torch.zeros_like), (partly, 12, torch.zeros_like),
         (plain, 12, torch.ones_like), (partly, 12, torch.ones_like),
         (twice, 12, torch.ones_like), (twice, 12, None)]
alone = [run(*case, is_alone=True) for case in CASES]
without_third = run(plain, 8, is_alone=True)[0]
sending = mock.patch.object(Client, "sum_early", autospec=True,
                            side_effect=Client.sum_early)
ebsp.join(model, None)
if options.kill:
    lose_a_member()
for (case, n, begin), (expected, least) in zip(CASES, alone):
    if options.kill:
        break
    down, up = state.bytes_down, state.bytes_up
    with sending as sum_early:
        gradients, growth = run(case, n, begin)
    if case is aliased:  # in shared memory the run wants few buckets by now
        assert sum_early.called
    torch.testing.assert_close(
        gradients, expected, **({"rtol": 0.05, "atol": 1e-3} if case is halves
                                else CLOSE),
        msg=lambda text: f"{case.__name__} {n} {begin}: {text}")
    if case is not twice:
        assert growth < least + SIZE / 3, (case, begin, growth, least, SIZE)
    if case is halves:  # `run` has copied them to the host once more
        own = sum(x.nbytes for x in model.narrow.parameters())
        assert state.bytes_down - down <= 2 * own
        assert state.bytes_up - up <= own + data.nbytes
assert state.stale == 0
passed()
