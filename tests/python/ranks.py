# SPDX-License-Identifier: Apache-2.0
"""A script for torchrun, whose loss has ignored "labels" or is "coupled"."""
import sys

import torch
import torch.distributed as dist
from torch.nn import functional as F
from torch.utils.data import DataLoader, DistributedSampler


class Model(torch.nn.Linear):
    def forward(self, x, y):
        scores = super().forward(x)
        if sys.argv[1] == "coupled":
            return F.cross_entropy(scores @ scores.T, torch.arange(len(x)))
        return F.cross_entropy(scores, y, ignore_index=0)


dist.init_process_group("gloo")
torch.manual_seed(0)
data = [(torch.randn(4), i % 3) for i in range(192)]
model = torch.nn.parallel.DistributedDataParallel(Model(4, 3),
                                                  find_unused_parameters=True)
opt = torch.optim.SGD(model.parameters(), 0.1)
for x, y in DataLoader(data, 8, sampler=DistributedSampler(data)):
    loss = model(x, y)
    opt.zero_grad()
    loss.backward()
    opt.step()
open("saved", "w").close()
