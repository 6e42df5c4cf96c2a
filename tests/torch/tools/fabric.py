# SPDX-License-Identifier: Apache-2.0
"""A loop of Fabric that logs the mean of the loss over all processes."""
import lightning
import torch

import tiny

torch.manual_seed(0)
fabric, model = lightning.Fabric(accelerator="cpu"), torch.nn.Linear(4, 1)
model, opt = fabric.setup(model, torch.optim.SGD(model.parameters(), 0.1))
loader = fabric.setup_dataloaders(
    torch.utils.data.DataLoader(torch.randn(32, 4), 8, shuffle=True))
before, losses = tiny.values(model), []
for x in loader:
    loss = model(x).square().mean()
    fabric.backward(loss)
    opt.step()
    opt.zero_grad()
    losses.append(fabric.all_reduce(loss.detach()))
tiny.result("loss", losses)
tiny.result("movement", tiny.values(model) - before)
