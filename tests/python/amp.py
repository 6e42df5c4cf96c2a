# SPDX-License-Identifier: Apache-2.0
"""Mixed precision on a GPU: the scale begins so high that steps overflow."""
import torch
from torch.utils.data import DataLoader

import ebsp.torch as ebsp
from common import passed

torch.manual_seed(0)
model = torch.nn.Linear(4, 1).cuda()
opt = torch.optim.SGD(model.parameters(), lr=0.1)
scaler = torch.cuda.amp.GradScaler(init_scale=2.0 ** 24)
loader = DataLoader(torch.randn(4096, 4), 16, pin_memory=True)
for x in ebsp.join(model, opt, loader, epochs=1):
    opt.zero_grad()
    with torch.autocast("cuda"):
        loss = (model(x.cuda()).float() - 1).square().mean()
    scaler.scale(loss).backward()
    scaler.step(opt)
    scaler.update()
assert scaler.get_scale() < 2 ** 24 and abs(model.bias - 1) < 0.01
passed()
