# SPDX-License-Identifier: Apache-2.0
"""Lightning under the name of its older package."""
import pytorch_lightning as pl
import torch

import tiny


class Net(pl.LightningModule):
    def __init__(self):
        super().__init__()
        self.line = torch.nn.Linear(4, 1)

    def training_step(self, x):
        return self.line(x).square().mean()

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.1)


torch.manual_seed(0)
model = Net()
before = tiny.values(model)
pl.Trainer(max_epochs=2, accelerator="cpu", barebones=True).fit(
    model, torch.utils.data.DataLoader(torch.randn(32, 4), 8, shuffle=True))
tiny.result("movement", tiny.values(model) - before)
