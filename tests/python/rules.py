# SPDX-License-Identifier: Apache-2.0
"""The rules for dealt mini-batches, with one worker. The checks run in order,
and each one after `join` takes an epoch. The file "checked" gets the names of
those that pass. The argument is a finished run of arrays.py."""
import os
import sys
from unittest import mock

import torch
from torch import nn, optim
from torch.utils.data import DataLoader, DistributedSampler

import ebsp.torch as ebsp
from ebsp._dealt.torch.table import DealtTable
from common import refused

RATE = 2 ** -10  # too small for one step to move a bfloat16 of 1
NUMBERS = list(range(7))

model = nn.ParameterDict({
    "full": nn.Parameter(torch.ones(())),
    "fp16": nn.Parameter(torch.ones(3, dtype=torch.float16)),
    "bf16": nn.Parameter(torch.ones(3, dtype=torch.bfloat16)),
    "sparse": nn.Parameter(torch.ones(2, 2)),
    "frozen": nn.Parameter(torch.ones(1), requires_grad=False)})
opt = optim.SGD(model.parameters(), lr=RATE)
model["idle"] = nn.Parameter(torch.ones(1))
plain = DataLoader(NUMBERS, 1, num_workers=1)


def backward():
    """Adds 1 to each gradient."""
    row = nn.functional.embedding(torch.tensor([1]), model.sparse, sparse=True)
    parts = model.full, model.fp16, model.bf16, row
    sum(part.float().sum() for part in parts).backward()
    return "loss"


def step():
    opt.step()
    opt.zero_grad(set_to_none=True)


def train(batch):
    backward()
    step()
    return int(batch)


def alone_nothing_is_loaded_or_touched():
    before, random = dict(vars(opt)), torch.get_rng_state()
    with mock.patch.dict(os.environ, EBSP_WORKER=""):
        assert ebsp.join(model, opt, plain, epochs=1) is plain
        ebsp.step()
        ebsp.tell(test_loss=1)
        assert (ebsp.rank(), ebsp.workers()) == (0, 1)
        assert ebsp.evaluates() and not ebsp.over()
        assert (ebsp.epoch(), ebsp.steps(), ebsp.position()) == (0, 0, 0)
        with ebsp.no_sync():
            ebsp.weigh(3)
        assert (ebsp.sum(2), ebsp.mean(3), ebsp.share(4)) == (2, 3, 4)
        assert ebsp.join([model], [opt], keep=[opt]) is None
    assert vars(opt) == before and torch.get_rng_state().equal(random)
    with open("/proc/self/maps") as maps:
        assert "libebsp" not in maps.read()


def load_fills_a_module_by_names():
    module = nn.ParameterDict({"count": nn.Parameter(torch.zeros(50))})
    ebsp.load(nn.ModuleDict({"_orig_mod": module}), sys.argv[1])
    assert module.count.eq(3).all()
    with refused('the model has no "count"'):
        ebsp.load(model, sys.argv[1])


def join_refuses_what_it_cannot_do():
    with refused(r"not RMSprop: use ebsp.join\(model, None"):
        ebsp.join(model, optim.RMSprop(model.parameters()), plain)
    with refused("not Adam with amsgrad"):
        ebsp.join(model, optim.Adam(model.parameters(), amsgrad=True), plain)
    with refused("in the optimizer, but not in the model"):
        ebsp.join(nn.Linear(1, 1), opt, plain)
    with refused('"weight" is not a dense tensor of real numbers'):
        ebsp.join(nn.Linear(1, 1, dtype=torch.cfloat), None, plain)
    with refused('"weight" has no shape yet'):
        ebsp.join(nn.LazyLinear(1), None, plain)
    with refused("no parameter to train"):
        ebsp.join(nn.ReLU(), None, plain)
    with refused("in place of DistributedSampler"):
        ebsp.join(model, opt, DataLoader(
            NUMBERS, sampler=DistributedSampler(NUMBERS, 2, 0)))
    with refused("no mini-batch"):
        ebsp.join(model, opt, DataLoader(NUMBERS, 8, drop_last=True))
    with refused("without a loader .* -p balance"):
        ebsp.join(model, opt)
    with refused("a list of optimizers .* -p balance"):
        ebsp.join(model, [opt, opt], plain)
    with refused("epochs=0"):
        ebsp.join(model, opt, plain, epochs=0)
    with refused("ebsp.step comes after ebsp.join"):
        ebsp.step()


def a_second_optimizer_is_noticed():
    table = DealtTable(model, opt)
    table.check_step()
    model.idle.detach().add_(1)
    with refused('"idle" changes outside of the optimizer'):
        table.check_step()


def a_look_at_the_data_uses_nothing_up(loader):
    assert isinstance(loader, DataLoader) and loader.dataset is NUMBERS
    assert (len(loader), loader.batch_size) == (7, 1)
    assert [int(next(iter(loader))) for _ in range(2)] == [0, 0]
    assert not ebsp.evaluates()
    seen = []
    for batch in loader:
        seen.append(train(batch))
        if batch == 2:
            assert next(iter(loader)) == 3
            with torch.no_grad():
                assert list(map(int, loader)) == NUMBERS
    assert seen == NUMBERS
    assert ebsp.evaluates() and ebsp.evaluates()


def the_epoch_goes_on_after_a_break(loader):
    for batch in loader:
        assert ebsp.evaluates() == (batch > 0)
        if train(batch) == 1:
            break
    for batch in loader:
        if batch == 3:
            break
        train(batch)
    assert train(next(iter(loader))) == 3
    assert list(map(train, loader)) == [4, 5, 6]


def a_step_calls_closure_and_hooks(loader):
    calls = []
    every = sys.modules["torch.optim.optimizer"]
    every.register_optimizer_step_pre_hook(lambda *args: calls.append(0))
    every.register_optimizer_step_post_hook(lambda *args: calls.append(1))
    opt.register_step_post_hook(lambda *args: calls.append(args))
    for _ in loader:
        assert opt.step(backward) == "loss"
        opt.zero_grad(set_to_none=True)
    assert len(calls) == 3 * 7


def mistakes_are_named(loader):
    with refused("has joined already"):
        ebsp.join(model, opt, plain)
    with refused(r"leave out ebsp.step\(\)"):
        ebsp.step()
    with refused("ebsp.share .* -p balance"):
        ebsp.share(8)
    with refused("give it all epochs as one"):
        eval("list(loader)", {"__name__": "transformers.trainer"}, locals())
    with refused("ebsp.sum .* -p balance"):
        ebsp.sum(8)
    with refused("expected a count"):
        ebsp.weigh(-1)
    with refused("a step without a new mini-batch.* reads ahead"):
        opt.step()
    next(iter(loader))
    model.frozen.requires_grad = True
    with refused('"frozen" was unfrozen after ebsp.join'):
        opt.step()
    model.frozen.requires_grad = False
    opt.add_param_group({"params": [model.idle]})
    with refused('"idle" was added after ebsp.join'):
        opt.step()
    opt.param_groups.pop()
    backward()
    assert list(map(train, loader)) == NUMBERS[1:]


def a_push_stands_for_all_since_the_last(loader):
    """Leaves a rest of one mini-batch."""
    for batch in loader:
        backward()
        if batch % 3 == 2:
            step()


def a_skipped_step_loses_only_its_gradient(loader):
    scaler = torch.amp.GradScaler("cpu", init_scale=4.0)
    before = model.full.item()
    for batch in loader:
        loss = model.full * (torch.inf if batch == 3 else 1)
        scaler.scale(loss).backward()
        scaler.step(opt)
        scaler.update()
        opt.zero_grad(set_to_none=True)
    assert model.full == before - 6 * RATE


def all_gradients_have_arrived(loader):
    """Those of six epochs, but for the very last one."""
    assert ebsp.over() and ebsp.evaluates() and not list(loader)
    master = torch.tensor(1 - (6 * 7 - 1) * RATE)
    assert model.sparse.tolist() == [[1, 1], [master, master]]
    assert model.fp16.eq(master.half()).all()
    assert model.bf16.eq(master.bfloat16()).all()


def check(function, *arguments):
    function(*arguments)
    with open("checked", "a") as file:
        print(function.__name__, file=file)


def main():
    check(alone_nothing_is_loaded_or_touched)
    check(load_fills_a_module_by_names)
    check(join_refuses_what_it_cannot_do)
    check(a_second_optimizer_is_noticed)
    loader = ebsp.join(model, opt, plain, epochs=7)
    check(a_look_at_the_data_uses_nothing_up, loader)
    check(the_epoch_goes_on_after_a_break, loader)
    check(a_step_calls_closure_and_hooks, loader)
    check(mistakes_are_named, loader)
    check(a_skipped_step_loses_only_its_gradient, loader)
    a_push_stands_for_all_since_the_last(loader)
    check(a_push_stands_for_all_since_the_last, loader)
    check(all_gradients_have_arrived, loader)


if __name__ == "__main__":
    main()
