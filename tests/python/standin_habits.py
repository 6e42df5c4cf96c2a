# SPDX-License-Identifier: Apache-2.0
"""Habits of scripts for GPUs: a default device, masks with padded strides, and
CUDA graphs."""
from unittest import mock

import standin  # noqa: F401
import torch
from torch.nn.utils.rnn import pad_sequence
from torch.utils.data import DataLoader, Subset

import ebsp.torch
from common import passed, refused
from ebsp._data.torch.generators import TorchGenerators
from ebsp._data.torch.sketch import sketch_samples
from ebsp._patch import pytorch
from lockstep import ALONE

ROWS = [torch.arange(1, 2 + i % 7) for i in range(32)]


class Rows(Subset):
    """Its samples are loaded in a fork."""


class Saving(torch.autograd.Function):
    @staticmethod
    def forward(context, x, *saved):
        context.save_for_backward(*saved)
        return x.clone()


def offloading_keeps_strides():
    x = torch.rand(2, 1, 3, 8, device="cuda")
    saved = [x[..., :5].expand(2, 4, 3, 5), x.mT, x[1, 0, 1:], x[:0], x.sum(),
             x.flatten().unfold(0, 3, 1)]
    torch.compile(torch.sin, backend="eager")
    with mock.patch.object(pytorch, "would_be_compiled", lambda: True), (
            pytorch.offloading_compiled()):
        y = Saving.apply(x.clone().requires_grad_(), *saved)
    for given, found in zip(saved, y.grad_fn.saved_tensors, strict=True):
        assert found.stride() == given.stride() and found.equal(given)
        assert found.data_ptr() != given.data_ptr() or not given.numel()


def trials_draw_nothing_on_the_default_device():
    before = torch.cuda.get_rng_state()
    assert any(sketch_samples(DataLoader(Rows(ROWS, range(32)))))
    with TorchGenerators().seeded(0):
        torch.rand(1)
    assert torch.cuda.get_rng_state().equal(before)


def train(ebsp, may_fork=True, **options):
    """The first iteration is never read."""
    def pad(rows):
        assert may_fork or not torch.utils.data.get_worker_info()
        return pad_sequence(rows, True)

    torch.manual_seed(0)
    model = torch.nn.Embedding(8, 2)
    opt = torch.optim.SGD(model.parameters(), 0.5)
    loader = ebsp.join(model, opt, DataLoader(ROWS, 8, collate_fn=pad,
                                              **options))
    iter(loader)
    for x in loader:
        opt.zero_grad()
        model(x.cuda()).square().mean().backward()
        opt.step()
    return model.weight


def a_capture_is_refused():
    model = torch.nn.Linear(1, 1)
    opt = torch.optim.SGD(model.parameters(), 0.5)
    for x in ebsp.torch.join(model, opt, DataLoader(torch.ones(4, 1), 4)):
        with mock.patch("torch.cuda.is_current_stream_capturing",
                        lambda: True), refused("outside of torch.cuda.graph"):
            model(x).mean().backward()
        model(x).mean().backward()
        opt.step()


offloading_keeps_strides()
torch.set_default_device("cuda")
trials_draw_nothing_on_the_default_device()
for options in ({}, {"may_fork": False},
                {"num_workers": 1, "persistent_workers": True}):
    assert train(ALONE, **options).allclose(train(ebsp.torch, **options),
                                            atol=1e-6), options
a_capture_is_refused()
passed()
