# SPDX-License-Identifier: Apache-2.0
"""A loop whose data set draws from a generator of its own. It is called as
own_loops.py is."""
import torch
from torch.utils.data import DataLoader

from own_loops import Samples, run, train


def generated():
    class Noisy(Samples):
        def __getitem__(self, i):
            x, y = super().__getitem__(i)
            return x + torch.randn(4, generator=generator), y

    generator = torch.Generator().manual_seed(0)
    return train(DataLoader(Noisy(), 2))


run(globals())
