# SPDX-License-Identifier: Apache-2.0
"""Habits that mean something else in a run get a warning. For two workers."""
import copy
import warnings

import torch
from torch.optim import lr_scheduler
from torch.utils.data import DataLoader

import ebsp.torch as ebsp
from common import passed, refused, warned
from ebsp._dealt import loop
from ebsp._dealt.torch import strays, watch
from ebsp._dealt.torch.table import DealtTable

model = torch.nn.Linear(1, 1)
model.register_buffer("bank", torch.zeros(4, 2))
average = copy.deepcopy(model)
opt = torch.optim.SGD(model.parameters(), lr=0.1)
schedule = lr_scheduler.ExponentialLR(opt, 0.99)
data = torch.ones(12, 1)
loader = ebsp.join(model, opt, DataLoader(data), 6, schedule)


def steps():
    for x in loader:
        opt.zero_grad()
        model(x).sum().backward()
        yield opt.step()


warnings.simplefilter("error", UserWarning)
list(steps())
list(steps())
with warned('writes to parameter "bias"') as caught:
    for _ in steps():  # among them the 16th, which is looked at closely
        model.bias.data.clamp_(5, 6)
        average.bias.data.lerp_(model.bias.data, 0.1)
        model.bank[ebsp.rank()] += 1
for text in "keep=[average]", 'a part of buffer "bank"':
    assert any(text in str(warning.message) for warning in caught.warnings)
with warned("as schedule= and make no second one"):
    for _ in steps():
        opt.param_groups[0]["lr"] *= 0.9
with warned(r"next\(iter\(loader\)\) will fail"):
    next(iter(loader))
    list(steps())

assert len(loader) == len(loader.dataset) == 12
unused = len(list(loader))
with warned("goes on after the 6 epochs") as caught:
    assert not list(loader)
assert (unused > 1) == any("without a step" in str(warning.message)
                           for warning in caught.warnings)
loop._MAX_DRY_EPOCHS = 100  # the real number takes ten seconds
with refused("while not ebsp.over"):
    while True:
        list(loader)

weight = torch.nn.Parameter(torch.arange(3.0))
found = [weight.detach().clone(), weight.detach(), torch.ones(3), weight]
assert list(map(id, strays._find_copies([weight], found))) == [id(found[0])]

with warned("all of its list"):
    watch.check_loader([1, 2])
with warned('SyncBatchNorm "0" works as a plain'):
    watch.check_model(torch.nn.Sequential(torch.nn.SyncBatchNorm(1)))
watch.check_schedulers(watch.find_objects(), has_jumped=True)
per_epoch = lr_scheduler.StepLR(opt, 1)
watch.check_schedulers(watch.find_objects(), has_jumped=False)
with warned(r"step it ebsp.epoch\(\) times"):
    watch.check_schedulers(watch.find_objects(), has_jumped=True)
plateau = lr_scheduler.ReduceLROnPlateau(opt)
with warned("ReduceLROnPlateau begins again at its first rate"):
    watch.check_schedulers(watch.find_objects(), has_jumped=False)
table = DealtTable(model, opt)
before = table.describe_constants()
model.register_buffer("permutation", torch.arange(3))
assert table.describe_constants() != before
passed()
