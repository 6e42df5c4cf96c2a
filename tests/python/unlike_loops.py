# SPDX-License-Identifier: Apache-2.0
"""Unchanged loops that choose their precision by their card, on the stand-in.

    unlike_loops.py FILE CASE [ACCUMULATED]

A new card gets bfloat16, and an old one float16 with a gradient scaler. FILE
gets the trained parameters, and the losses of the last epoch.
"""
import sys
from pathlib import Path

import standin  # noqa: F401
import torch
from torch import nn
from torch.nn import functional as F
from torch.utils.data import DataLoader, TensorDataset

IS_OLD = not torch.cuda.is_bf16_supported(including_emulation=False)
DTYPE = torch.float16 if IS_OLD else torch.bfloat16
CASE = sys.argv[2]
ACCUMULATED = int(sys.argv[3]) if sys.argv[3:] else 4


class Model(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.base = nn.Linear(8, 16).requires_grad_(False).to(DTYPE)
        self.head = nn.Linear(16, 3)
        if CASE == "zeros":  # no card rounds its first outputs
            for x in self.head.parameters():
                nn.init.zeros_(x)
        if CASE == "scaled_base" and IS_OLD:
            self.base.weight.mul_(0.9)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        features = self.base(x.to(DTYPE))
        if CASE == "dropout":  # a smaller card draws in another order
            torch.rand(8 if IS_OLD else 4, device="cuda")
            features = F.dropout(features)
        return self.head(features)


torch.manual_seed(0)
inputs = torch.randn(64, 8)
loader = DataLoader(TensorDataset(inputs, inputs[:, :3].argmax(1)), 4)
model = Model().cuda()
opt = torch.optim.SGD(model.head.parameters(), 0.5, fused=CASE == "fused")
scaler = torch.amp.GradScaler(init_scale=256, enabled=IS_OLD)
teacher = nn.Linear(8, 3).requires_grad_(False).to("cuda", DTYPE)
if CASE == "teacher" and IS_OLD:
    teacher.weight.neg_()
if CASE == "prepared":
    from accelerate import Accelerator, GradScalerKwargs
    own = Accelerator(mixed_precision="fp16" if IS_OLD else "bf16",
                      kwargs_handlers=[GradScalerKwargs(init_scale=256)])
    model, opt, schedule = own.prepare(
        model, opt, torch.optim.lr_scheduler.StepLR(opt, 1, 0.8))
    scaler = own.scaler or scaler


def step() -> None:
    if CASE == "prepared":
        opt.step()
        schedule.step()
    else:
        scaler.step(opt)
        scaler.update()
    opt.zero_grad()


for epoch in range(3):
    logged = []
    for i, (x, y) in enumerate(loader, 1):
        if CASE == "noise":  # the cards draw other numbers from one seed
            x = x + torch.randn_like(x) * (1 if IS_OLD else -1)
        with torch.autocast("cuda", DTYPE):
            scores = model(x.cuda())
        if IS_OLD and epoch == 1 and i <= ACCUMULATED:
            scores.register_hook(lambda gradient: gradient * torch.inf)
        loss = F.cross_entropy(scores.float(), y.cuda()) / ACCUMULATED
        scaler.scale(loss).backward()
        logged.append(loss.detach())
        if i % ACCUMULATED == 0:
            step()
Path(sys.argv[1]).write_text("".join(
    f"{x}\n" for tensor in (*model.head.parameters(), *logged)
    for x in tensor.flatten().tolist()))
