# SPDX-License-Identifier: Apache-2.0
"""latecomer_trainers.py transformers|lightning: as `latecomer.py stream`.
KEPT has the megabytes of a constant buffer."""
import os
import sys
import time

import torch
from torch.utils.data import DataLoader, IterableDataset

import ebsp
from common import count_when_let, passed

BATCH = 8


class Stream(IterableDataset):
    def __iter__(self):
        for i in count_when_let():
            yield from [{"x": torch.tensor([float(i)])}] * BATCH


class Model(torch.nn.Linear):
    def __init__(self, *sizes):
        super().__init__(*sizes)
        if megabytes := float(os.getenv("KEPT", 0)):
            self.register_buffer("mask", torch.ones(int(megabytes * 25e4)))

    def forward(self, x):
        assert x[0] == ebsp.steps()
        time.sleep(0.05)
        return {"loss": super().forward(x.sin()).square().mean()}


def is_done():
    return bool(ebsp.sum(int(os.path.exists("end"))))


def with_transformers():
    from transformers import Trainer, TrainerCallback, TrainingArguments

    import ebsp.transformers

    class Stop(TrainerCallback):
        def on_step_end(self, args, state, control, **others):
            control.should_training_stop = is_done()

    args = TrainingArguments("out", per_device_train_batch_size=BATCH,
                             max_steps=10_000, save_strategy="no",
                             disable_tqdm=True, use_cpu=True)
    trainer = Trainer(Model(1, 1), args, train_dataset=Stream(),
                      callbacks=[Stop()])
    ebsp.transformers.join(trainer)
    trainer.train()


def with_lightning():
    from lightning.pytorch import LightningModule, Trainer

    import ebsp.lightning

    class Module(LightningModule):
        def __init__(self):
            super().__init__()
            self.model = Model(1, 1)

        def training_step(self, batch):
            return self.model(**batch)

        def on_train_batch_end(self, *args):
            self.trainer.should_stop = is_done()

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), 0.01)

    Trainer(strategy=ebsp.lightning.Strategy(), max_epochs=1, barebones=True
            ).fit(Module(), DataLoader(Stream(), BATCH, num_workers=1))


globals()[f"with_{sys.argv[1]}"]()
passed()
