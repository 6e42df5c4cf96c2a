# SPDX-License-Identifier: Apache-2.0
"""Every mini-batch has a label, but a share without one returns None."""
import lightning
import tiny
import torch


class Net(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.line = torch.nn.Linear(4, 1)
        self.figures = []

    def training_step(self, batch, _):
        x, has_label = batch
        strategy = self.trainer.strategy
        self.figures += [self.all_gather(x)[-1, 0], strategy.reduce(x.mean()),
                         strategy.reduce_boolean_decision(
                             bool((x[:, 0] > 1).any()), all=False)]
        if not has_label.any():
            return None
        return (self.line(x)[:, 0].square() * has_label).mean()

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.1)


torch.manual_seed(0)
model = Net()
before = tiny.values(model)
rows = [(torch.randn(4), i % 8 == 0 or i % 16 == 7) for i in range(32)]
trainer = lightning.Trainer(max_epochs=2, accelerator="cpu", barebones=True)
trainer.fit(model, torch.utils.data.DataLoader(rows, 8))
tiny.result("figures", model.figures)
tiny.result("movement", tiny.values(model) - before)
