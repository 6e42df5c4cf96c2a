# SPDX-License-Identifier: Apache-2.0
"""A script without a seed, with dropout and augmentation, which splits its
data at random and shuffles them itself. It records a mask and the samples of
each step in trained-RANK. Only its own loop calls ebsp."""
import os
import random
import sys

import numpy as np
import torch
from torch.utils.data import DataLoader, Dataset

EPOCHS, BATCH = 3, 8


class Augmented(Dataset):
    def __init__(self):
        self.ids = torch.randperm(100)[:32]
        self.rng = np.random.default_rng()

    def __len__(self):
        return len(self.ids)

    def __getitem__(self, i):
        x = torch.rand(64) + random.random() + self.rng.random()
        return {"x": x, "labels": self.ids[i]}

    def shuffle(self):
        self.ids = self.ids[torch.randperm(len(self))]


class Net(torch.nn.Linear):
    def __init__(self):
        super().__init__(64, 1)
        self.dropout = torch.nn.Dropout()
        self.last = ""

    def forward(self, x, labels):
        x = self.dropout(x)
        mask = np.packbits(x[0].bool().tolist()).tobytes().hex()
        self.last = f"{mask} {' '.join(map(str, labels.tolist()))}\n"
        return {"loss": super().forward(x).square().mean()}

    def record(self):
        with open(f"trained-{os.environ['EBSP_RANK']}", "a") as file:
            file.write(self.last)


def own_loop():
    import ebsp.torch as ebsp
    loader = ebsp.join(net, opt, DataLoader(data, BATCH, num_workers=1))
    for _ in range(EPOCHS):
        for batch in loader:
            opt.zero_grad()
            net(**batch)["loss"].backward()
            opt.step()
            net.record()
        data.shuffle()


def hugging_face():
    from transformers import Trainer, TrainerCallback, TrainingArguments

    class Shuffle(TrainerCallback):
        def on_step_end(self, *_, **options):
            net.record()

        def on_epoch_end(self, *_, **options):
            data.shuffle()

    args = TrainingArguments(
        "out", per_device_train_batch_size=BATCH, num_train_epochs=EPOCHS,
        save_strategy="no", report_to=[], use_cpu=True, disable_tqdm=True)
    Trainer(net, args, train_dataset=data, callbacks=[Shuffle()]).train()


def lightning():
    from lightning import LightningModule, Trainer

    class Module(LightningModule):
        def training_step(self, batch):
            return self.net(**batch)

        def on_train_batch_end(self, *_):
            net.record()

        def on_train_epoch_end(self):
            data.shuffle()

        def configure_optimizers(self):
            return opt

    module = Module()
    module.net = net
    Trainer(max_epochs=EPOCHS, accelerator="cpu", barebones=True).fit(
        module, DataLoader(data, BATCH))


sys.modules["triton"] = None  # see common.py
data, net = Augmented(), Net()
opt = torch.optim.SGD(net.parameters(), lr=1e-4)
globals()[sys.argv[1]]()
