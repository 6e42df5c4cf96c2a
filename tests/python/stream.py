# SPDX-License-Identifier: Apache-2.0
"""Two workers of bsp with iterable data of unequal length, and BatchNorm."""
import torch
from torch import nn
from torch.utils.data import DataLoader, IterableDataset

import ebsp.torch as ebsp
from common import passed


class Constant(IterableDataset):
    """Rank 0 has two mini-batches of ones, rank 1 has four of threes."""

    def __iter__(self):
        rank = ebsp.rank()
        return iter(torch.full((8 + 8 * rank, 1), 1.0 + 2 * rank))


torch.manual_seed(0)
model = nn.BatchNorm1d(1, momentum=0.5)
opt = torch.optim.SGD(model.parameters(), lr=0.1)
loader = ebsp.join(model, opt, DataLoader(Constant(), 4), epochs=1)
with open("masks", "a") as file:
    print(nn.functional.dropout(torch.ones(64)).tolist(), file=file)

next(iter(loader))
means = []
for x in loader:
    opt.zero_grad()
    model(x).sum().backward()
    opt.step()
    means.append(model.running_mean.item())
# Half of the way to 2 while both work, then to 3.
assert means == [1, 1.5, 2.25, 2.625][:2 + 2 * ebsp.rank()], means
assert ebsp.over() and model.running_mean == 2.625
assert model.num_batches_tracked == len(means)
passed()
