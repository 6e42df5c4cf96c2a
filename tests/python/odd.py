# SPDX-License-Identifier: Apache-2.0
"""Odd tensors, samplers and loaders, as ebsp.join meets them. Needs no run."""
import itertools
import os
from types import SimpleNamespace

import torch
from torch import nn
from torch.utils.data import BatchSampler, DataLoader, RandomSampler

from common import refused, warned
from ebsp._data.torch.sketch import sketch_samples
from ebsp._dealt.torch.loader import make_source, sample
from ebsp._dealt.torch.table import DealtTable, digest_tensor


class Wrapper(torch.Tensor):
    """Has no memory of its own, like a quantized weight of torchao."""

    __torch_function__ = torch._C._disabled_torch_function_impl

    def __new__(cls, plain):
        return cls._make_wrapper_subclass(cls, plain.shape, dtype=plain.dtype)

    def __init__(self, plain):
        self.plain = plain

    @classmethod
    def __torch_dispatch__(cls, function, types, args, kwargs=None):
        result = function(*(getattr(x, "plain", x) for x in args), **kwargs)
        is_detach = function is torch.ops.aten.detach.default
        return cls(result) if is_detach else result


class Opening:
    """Notes the process that reads it first."""

    pid = None

    def __len__(self):
        return 40

    def __getitem__(self, i):
        self.pid = self.pid or os.getpid()
        return i, torch.randint(99, ())


class Posing:
    """Is no DataLoader but says so, like what accelerate prepares."""

    def __init__(self, inner):
        self.inner = inner

    __class__ = property(lambda self: DataLoader)

    def __getattr__(self, name):
        return getattr(self.inner, name)

    def __iter__(self):
        return (-x for x in self.inner)


class Early(DataLoader):
    """Has begun its only iteration, like the loaders of timm and YOLO."""

    def __init__(self, *args):
        super().__init__(*args)
        self.begun = super().__iter__()

    def __iter__(self):
        return self.begun


def deal(loader, *numbers):
    """What the loader makes of these mini-batches of epoch 0."""
    dealt = ((0, number) for number in numbers)
    client = SimpleNamespace(batch=lambda epoch, digest: next(dealt, None),
                             memory=SimpleNamespace(seed=1))
    source = make_source(loader, sample(loader), client)
    return [batch.tolist() for batch, _ in source.read(0)]


def every_tensor_has_a_digest():
    values = torch.arange(6.0).view(2, 3)
    for same in Wrapper(values), values.to_sparse(), values.t().clone().t():
        assert digest_tensor(same) == digest_tensor(values)
    assert digest_tensor(Wrapper(-values)) != digest_tensor(values)
    for odd in (values.to("meta"), torch.zeros(0),
                torch.sparse_coo_tensor([[1], [2]], [3.0], (10 ** 9,) * 2)):
        digest_tensor(odd)


def odd_modules_have_a_table():
    model = nn.Sequential(nn.Linear(1, 1), nn.BatchNorm1d(1))
    if hasattr(torch.jit, "script"):  # the newest PyTorch has dropped it
        scripted = torch.jit.script(model)
        assert (DealtTable(scripted, None).entries
                == DealtTable(model, None).entries)
    model[0].weight = nn.Parameter(Wrapper(torch.ones(1, 1)), False)
    DealtTable(model, None).describe_constants()
    model.append(nn.LazyBatchNorm1d(affine=False))
    with refused('buffer "2.running_mean" has no shape yet'):
        DealtTable(model, None)


def keep_takes_each_tensor_once():
    model = nn.ModuleList([nn.Linear(1, 1), nn.Linear(1, 1, bias=False)])
    opt = torch.optim.SGD(model[0].parameters(), 1)
    with warned("does not keep its str"):
        table = DealtTable(model, opt,
                           [model, {"a": [torch.ones(2)]}, "text"])
    assert [entry.name for entry in table.entries] == [
        "0.weight", "0.bias", "ebsp.keep.0.1.weight", "ebsp.keep.1.a.0"]
    model[1].weight.detach().add_(1)
    table.check_step()


def only_a_process_of_the_loader_reads_its_data():
    data = Opening()
    found = sketch_samples(DataLoader(data, num_workers=2))
    assert any(found) and found == sketch_samples(DataLoader(data))
    assert data.pid is None


def long_epochs_are_not_listed():
    def drawn(n):
        return DataLoader(range(99), 2, sampler=RandomSampler(
            range(99), replacement=True, num_samples=n))

    numbers, state = (0, 20, 900, 17, 30), torch.get_rng_state()
    assert sample(drawn(10 ** 9)).batches == 10 ** 9 // 2
    sample(drawn(10 ** 10)).make_plan(1, 0).indices(900)
    assert torch.get_rng_state().equal(state)
    assert deal(drawn(10 ** 10), *numbers) == deal(drawn(2048), *numbers)

    class Endless:
        def __iter__(self):
            return itertools.cycle(range(7))

    endless = DataLoader(range(7), batch_sampler=BatchSampler(
        Endless(), 1000, drop_last=False))
    assert deal(endless, 30)[0][:2] == [30_000 % 7, 30_001 % 7]


def a_wrapper_is_dealt_to_or_refused():
    assert deal(Posing(DataLoader(range(9), 2)), 3, 1) == [[-6, -7], [-2, -3]]
    with refused("Early does not ask its batch_sampler"):
        deal(Early(range(9), 2), 3)


every_tensor_has_a_digest()
odd_modules_have_a_table()
keep_takes_each_tensor_once()
only_a_process_of_the_loader_reads_its_data()
long_epochs_are_not_listed()
a_wrapper_is_dealt_to_or_refused()
