# SPDX-License-Identifier: Apache-2.0
"""Lightning decides by the figure that the argument names."""
import sys

import lightning
import torch
import torchmetrics

with open("starts.cache", "a") as file:
    print(file=file)
figure = sys.argv[1]


class Module(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(4, 1)
        self.metric = torchmetrics.MeanMetric()

    def on_train_batch_start(self, x, number):
        if "centers" in sys.argv:
            x -= x.mean(0)

    def training_step(self, x):
        loss = self.layer(x).square().mean()
        self.log("loss", loss, on_epoch=True)
        if figure == "metric":
            self.metric(loss)
            self.log("metric", self.metric, on_epoch=True)
        return loss

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.1)


torch.manual_seed(0)
trainer = lightning.Trainer(
    accelerator="cpu", max_epochs=1, logger=False, enable_checkpointing=False,
    callbacks=lightning.pytorch.callbacks.EarlyStopping(f"{figure}_epoch"))
trainer.fit(Module(), torch.utils.data.DataLoader(torch.randn(32, 4), 8))
