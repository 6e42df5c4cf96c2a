# SPDX-License-Identifier: Apache-2.0
"""Lightning's Trainer as a worker.

    python3 with_lightning.py
    ebsp run -n 2 -- python3 with_lightning.py

This is only for policies other than balance and auto. Under those two a script
with this Trainer stays as it is.

The Trainer finds the end of an epoch by counting mini-batches, but a worker
gets only some of them. So it is given all epochs as one.
"""
import lightning
import torch
import torch.nn.functional as F
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp

EPOCHS = 3


class AllEpochs:
    def __init__(self, loader):
        self.loader = loader

    def __iter__(self):
        for _ in range(EPOCHS):
            yield from self.loader

    def __len__(self):
        """Without a length the Trainer would read one mini-batch ahead."""
        return EPOCHS * len(self.loader)


class Classifier(lightning.LightningModule):
    def __init__(self, data):
        super().__init__()
        self.data = data
        self.net = nn.Sequential(nn.Linear(8, 32), nn.ReLU(), nn.Linear(32, 4))

    def configure_optimizers(self):
        return torch.optim.Adam(self.parameters(), lr=0.02)

    def train_dataloader(self):
        """By now the module is on its device and has its optimizer."""
        loader = DataLoader(self.data, 32, shuffle=True)
        opt = self.trainer.optimizers[0]
        return AllEpochs(ebsp.join(self, opt, loader, epochs=EPOCHS))

    def training_step(self, batch):
        x, y = batch
        return F.cross_entropy(self.net(x), y)


def main():
    torch.manual_seed(0)  # all workers make the same data
    x = torch.randn(2500, 8)
    y = x[:, :4].argmax(1)
    model = Classifier(TensorDataset(x[500:], y[500:]))
    lightning.Trainer(devices=1, max_epochs=1, barebones=True).fit(model)
    if ebsp.evaluates():
        accuracy = (model.net(x[:500]).argmax(1) == y[:500]).float().mean()
        print(f"accuracy {accuracy:.4f}")
        ebsp.tell(test_accuracy=accuracy)


if __name__ == "__main__":
    main()
