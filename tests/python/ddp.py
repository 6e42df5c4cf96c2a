# SPDX-License-Identifier: Apache-2.0
"""A script for torchrun that knows nothing of ebsp: ddp.py OUT [FEATURE...]

Rank 0 saves the parameters as OUT. With "same=FILE" it prints whether they are
those of FILE. With "memory=N" rank 1 has no memory for more than N samples."""
import contextlib
import gc
import os
import signal
import subprocess
import sys

import torch
import torch.distributed as dist
from torch.utils.data import DataLoader, DistributedSampler, TensorDataset

out, *words = sys.argv[1:]
features = dict(word.partition("=")[::2] for word in words)
dist.init_process_group("gloo")
if "launches" in features:
    words.remove("launches")
    sys.exit(subprocess.call([sys.executable, __file__, out, *words]))
rank = dist.get_rank()
torch.manual_seed(0)
x = torch.randn(613, 8)
data = TensorDataset(x, x[:, :2].sin())
model = torch.nn.parallel.DistributedDataParallel(torch.nn.Sequential(
    torch.nn.Linear(8, 16), torch.nn.Tanh(), torch.nn.Linear(16, 2)))
optimizer = torch.optim.SGD(model.parameters(), 0.1, momentum=0.9)


class Reversed(DistributedSampler):
    def __iter__(self):
        return reversed(list(super().__iter__()))


class Foreign:
    """As the DefaultSampler of mmengine."""

    def __init__(self, data, seed):
        self.rank, self.world_size, self.epoch = rank, dist.get_world_size(), 0

    def set_epoch(self, epoch):
        self.epoch = epoch

    def __iter__(self):
        return iter(range(self.epoch, 600)[self.rank:576:self.world_size])


kind = (Reversed if "subclass" in features
        else Foreign if "foreign" in features else DistributedSampler)
sampler = kind(data, seed=rank if "seeds" in features else 0)
if "uncut" in features:
    loader = DataLoader(data, 16, sampler=range(rank, 600, 2))
elif "join" in features:
    loader = DataLoader(data, 16, sampler=range(64 + 32 * rank))
else:
    loader = DataLoader(data, 16, sampler=sampler, num_workers=rank,
                        persistent_workers=rank > 0)
tests = DataLoader(data, 16, sampler=DistributedSampler(data, drop_last=True))


def halve(_, bucket):
    tensor = bucket.buffer().div_(2 * dist.get_world_size())
    future = dist.all_reduce(tensor, async_op=True).get_future()
    return future.then(lambda done: done.value()[0])


if "join" not in features:
    model.register_comm_hook(None, halve)
if rank == 0:
    next(iter(loader))
sizes = set()


def train():
    for i, (inputs, targets) in enumerate(loader):
        if "skips" in features:  # as after its own checkpoint; time is first
            if epoch == 0 and i < 4:
                continue
            inputs, targets = inputs[None], targets[None]
        sizes.add(inputs.shape[-2])
        with contextlib.nullcontext() if i % 2 else model.no_sync():
            outputs = model(inputs)
            if rank == 1 and len(inputs) > int(features.get("memory", 99)):
                raise MemoryError
            loss = torch.nn.functional.mse_loss(outputs, targets)
            if "classes" in features:
                labels = targets.argmax(1).masked_fill(inputs[:, 2] > 1, -100)
                loss += torch.nn.functional.cross_entropy(
                    outputs, labels, torch.tensor([1.0, 9.0]))
            if "gathers" in features:
                dist.all_gather([targets.clone(), targets.clone()], targets)
            loss.backward()
        if i % 2:
            optimizer.step()
            optimizer.zero_grad()


for epoch in range(3):
    sampler.set_epoch(epoch)
    model.train()
    with model.join(enable="join" in features):
        train()
    model.eval()
    assert {len(inputs) for inputs, _ in tests} == {16, 2}
    if rank == 1 and int(os.environ["TORCHELASTIC_RESTART_COUNT"]) < int(
            features.get("kill", 0)):
        os.kill(os.getpid(), signal.SIGKILL)

if rank == 0:
    values = torch.nn.utils.parameters_to_vector(model.parameters()).detach()
    torch.save(values, out)
    print("shares:", "unequal" if max(sizes) > 16 else "equal")
    if "same" in features:
        difference = (values - torch.load(features["same"])).abs().max()
        print("same:", bool(difference < 1e-5), float(difference))
# A thread of gloo may still hold the callback of `halve`, and PyTorch can
# abort if the thread drops it while Python exits. So the script frees the
# model and then the group, which waits for its threads.
group = dist.group.WORLD
model = None
gc.collect()
dist.destroy_process_group()
del group
