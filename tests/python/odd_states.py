# SPDX-License-Identifier: Apache-2.0
"""Trains with the tensors and the optimizer of odd_tensors.py, and writes the
weights to the file that the first argument names. With a second argument the
optimizer also holds an iterator, and the training goes on until a stop."""
import itertools
import sys
from pathlib import Path

import torch

import ebsp.torch as ebsp
from odd_tensors import Coded, Odd, Scaled

torch.manual_seed(0)
model = torch.nn.Linear(4, 4)
model.first = torch.nn.Parameter(Coded.of(torch.randn(4, 4)), False)
model.second = Scaled(torch.randn(4, 4))
opt = Odd([model.weight, model.bias],
          lambda: {"turns": itertools.count()} if sys.argv[2:] else {})
loader = ebsp.join(model, opt,
                   torch.utils.data.DataLoader(torch.randn(80, 4), 4))
for epoch in range(ebsp.epoch(), 10 ** 6 if sys.argv[2:] else 1):
    for x in loader:
        opt.zero_grad()
        y = model(x @ model.first.decode() @ model.second.decode())
        torch.nn.functional.mse_loss(y, x).backward()
        opt.step()
    if ebsp.over():
        break
Path(sys.argv[1]).write_text(f"{model.weight.tolist()}\n")
