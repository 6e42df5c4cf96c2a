# SPDX-License-Identifier: Apache-2.0
"""cut_loop.py KIND BATCH [EPOCHS]: an unchanged loop.

KIND is plain, stateful, accelerate or accumulating. The lead prints the size
of its first mini-batch. The script alone leaves its weights in a file, and a
run prints whether it has the same.
"""
import contextlib
import os
import sys

import torch
from torch.utils.data import DataLoader

KIND, BATCH = sys.argv[1], int(sys.argv[2])
EPOCHS = int(sys.argv[3]) if sys.argv[3:] else 2
ALONE = "EBSP_LOCKSTEP" not in os.environ

torch.manual_seed(0)
model = torch.nn.Linear(4, 1)
opt = torch.optim.SGD(model.parameters(), 0.05)
make_loader = DataLoader
if KIND == "stateful":
    from torchdata.stateful_dataloader import StatefulDataLoader as make_loader
loader = make_loader(torch.randn(48, 4), BATCH, shuffle=True)
accumulate = contextlib.nullcontext
if KIND in ("accelerate", "accumulating"):
    from accelerate import Accelerator
    own = Accelerator(
        cpu=True, gradient_accumulation_steps=1 + (KIND == "accumulating"))
    model, opt, loader = own.prepare(model, opt, loader)
    accumulate = own.accumulate

sizes = []
for _ in range(EPOCHS):
    for x in loader:
        sizes.append(len(x))
        with accumulate(model):
            (model(x) - x[:, :1]).square().mean().backward()
            opt.step()
            opt.zero_grad()

if ALONE:
    torch.save(model.weight, "alone.pt")
else:
    print("first size:", *sizes[:1])
    if os.path.exists("alone.pt"):
        print("as alone:", torch.load("alone.pt").allclose(model.weight))
