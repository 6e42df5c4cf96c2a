# SPDX-License-Identifier: Apache-2.0
"""A script for torchrun, with DistributedDataParallel and without ebsp.

    torchrun --nproc_per_node 2 torchrun.py
    ebsp run --ddp -n 2 -p balance -- python3 torchrun.py

Under ebsp a faster rank gets more of the samples of each step.
"""
import torch
import torch.distributed as dist
import torch.nn.functional as F
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import DataLoader, DistributedSampler, TensorDataset

dist.init_process_group("gloo")
torch.manual_seed(0)  # all ranks make the same data
points = torch.randn(512, 4)
labels = points.argmax(1)
data = TensorDataset(points, labels)
sampler = DistributedSampler(data)
loader = DataLoader(data, 16, sampler=sampler)
model = DistributedDataParallel(torch.nn.Linear(4, 4))
opt = torch.optim.SGD(model.parameters(), lr=0.5)

for epoch in range(3):
    sampler.set_epoch(epoch)
    for x, y in loader:
        opt.zero_grad()
        F.cross_entropy(model(x), y).backward()
        opt.step()
if dist.get_rank() == 0:
    print(f"loss {F.cross_entropy(model.module(points), labels):.3f}")
dist.destroy_process_group()
