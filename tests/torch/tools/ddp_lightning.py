# SPDX-License-Identifier: Apache-2.0
"""Lightning with its own strategy for several processes."""
import lightning
import torch

import tiny


class Line(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(4, 1)

    def training_step(self, x, number):
        return (self.layer(x) - x[:, :1]).square().mean()

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.1)


torch.manual_seed(0)
model = Line()
before = tiny.values(model)
trainer = lightning.Trainer(accelerator="cpu", devices=2, strategy="ddp",
                            max_epochs=2, barebones=True)
trainer.fit(model, torch.utils.data.DataLoader(torch.randn(32, 4), 4))
tiny.result("movement", tiny.values(model) - before)
