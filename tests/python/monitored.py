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
        self.layer, self.seen = torch.nn.Linear(4, 1), 0
        self.metric = torchmetrics.MeanMetric()

    def on_train_batch_start(self, x, number):
        if "centers" in sys.argv:
            x -= x.mean(0)

    def training_step(self, x):
        loss = self.layer(x).square().mean()
        self.log_dict({"loss": loss, "root": loss.sqrt()}, on_epoch=True)
        if figure == "metric":
            self.metric(loss)
            self.log("metric", self.metric, on_epoch=True)
        if "counts" in sys.argv:
            self.seen += len(x)
        return loss

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.1)


torch.manual_seed(0)
trainer = lightning.Trainer(
    accelerator="cpu", max_epochs=1, logger=False, enable_checkpointing=False,
    callbacks=lightning.pytorch.callbacks.EarlyStopping(f"{figure}_epoch"))
trainer.fit(Module(), torch.utils.data.DataLoader(torch.randn(32, 4), 8))
