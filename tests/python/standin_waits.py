# SPDX-License-Identifier: Apache-2.0
"""Prints how often an unchanged loop waits for its GPU in a usual step,
without gradient accumulation and with it."""
import statistics
from itertools import pairwise

import standin
import torch
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

STEPS, BATCH = 24, 8


def count_waits(n_passes: int) -> float:
    x = torch.randn(STEPS * n_passes * BATCH, 4)
    model = nn.Sequential(nn.Linear(4, 8), nn.Tanh(), nn.Linear(8, 4)).cuda()
    criterion = nn.CrossEntropyLoss()
    opt = torch.optim.SGD(model.parameters(), 0.05)
    totals = []
    for i, batch in enumerate(DataLoader(TensorDataset(x, x.argmax(1)), BATCH,
                                         shuffle=True), 1):
        inputs, labels = (y.cuda(non_blocking=True) for y in batch)
        criterion(model(inputs), labels).backward()
        if i % n_passes == 0:
            opt.step()
            opt.zero_grad()
            totals.append(standin.state.waits)
    return float(statistics.median(b - a for a, b in pairwise(totals)))


print("waits:", *(f"{count_waits(n):g}" for n in (1, 4)))
