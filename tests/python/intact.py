# SPDX-License-Identifier: Apache-2.0
"""What a run must leave intact: a "schedule" or a "buffer"."""
import pickle
import sys

import torch
from torch.optim.lr_scheduler import ExponentialLR
from torch.utils.data import DataLoader

import ebsp.torch as ebsp
from common import passed

times = 1700000001.25 + 1000 * torch.arange(100, dtype=torch.float64)
model = torch.nn.Linear(1, 1)
model.register_buffer("times", times.clone())
model.register_buffer("rank", times.new_zeros(()))
opt = torch.optim.SGD(model.parameters(), lr=0.1)
schedule = ExponentialLR(opt, 0.9)
for x in ebsp.join(model, opt, DataLoader(torch.ones(12, 1)), 1, schedule):
    opt.zero_grad()
    model(x).sum().backward()
    model.rank.fill_(ebsp.rank())
    opt.step()

if sys.argv[1] == "schedule":
    stored = pickle.loads(pickle.dumps(schedule))
    assert type(stored) is ExponentialLR
    assert stored.state_dict() == schedule.state_dict()
else:
    assert model.times.equal(times), model.times - times
    assert model.rank == 1, model.rank  # the mean of three
passed()
