# SPDX-License-Identifier: Apache-2.0
"""adalora.py EPOCHS: AdaLoRA ranks the parts of its adapters by moving
averages, which are in no state_dict."""
import sys

import peft
import torch
from torch import nn

import ebsp.torch as ebsp

torch.manual_seed(0)
n_epochs, samples = int(sys.argv[1]), torch.randn(32, 6)
model = peft.get_peft_model(
    nn.Sequential(nn.Linear(6, 6), nn.Tanh(), nn.Linear(6, 6)),
    peft.AdaLoraConfig(init_r=4, target_r=2, tinit=2, tfinal=3,
                       total_step=4 * n_epochs, target_modules=["0", "2"]))
opt = torch.optim.AdamW(model.parameters(), 0.02)
loader = ebsp.join(model, opt, torch.utils.data.DataLoader(samples, 8))
for epoch in range(ebsp.epoch(), n_epochs):
    for i, x in enumerate(loader, ebsp.position()):
        opt.zero_grad()
        (model(x) - x).square().mean().backward()
        opt.step()
        model.update_and_allocate(4 * epoch + i)
