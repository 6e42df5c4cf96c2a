# SPDX-License-Identifier: Apache-2.0
"""Texts of all lengths in windows that the run plans, against the same
training alone. The arguments name the loop, and then variations:

    stall      worker 1 stands still in its first pass until no other is left
    die        worker 1 is killed in a pass
    forward    worker 1 has no memory for the forward pass on a long text
    backward   the same in the middle of the backward pass
    random     loading draws random numbers, so no text may be loaded twice
    scaled     the loss has a scale that grows in every step
    processes  the loader has processes
"""
import os
import signal
import sys
from pathlib import Path
from unittest import mock

import torch
from torch import nn
from torch.nn import functional as F
from torch.utils.data import DataLoader, Dataset

import ebsp.torch as ebsp
from common import passed, record, wait_for, wait_until

EPOCHS, TEXTS, WINDOW, LONG = 3, 50, 8, 40
FAULTY = range(3 * WINDOW, 4 * WINDOW)  # all long, as in the first window


def is_shared():
    return bool(os.environ.get("EBSP_WORKER"))


class Texts(Dataset):
    def __init__(self):
        self.n_loaded = 0
        self.texts = [torch.randint(9, (2 + i * 7 % 13 + LONG * (
            i < WINDOW or i in FAULTY or i % 5 == 4),)) for i in range(TEXTS)]

    def __len__(self):
        return TEXTS

    def __getitem__(self, i):
        if "random" in sys.argv:
            self.n_loaded += 1
            torch.rand(1)
        return {"number": i, "labels": self.texts[i]}


def lack_memory(*_):
    raise RuntimeError("CUDA out of memory.")


def stall():
    if ebsp.rank() == 0:
        wait_for("stalled")
        return
    Path("stalled").touch()
    wait_until(lambda: len(Path("trained").read_text().split()) >= WINDOW)


class Model(nn.Module):
    def __init__(self):
        super().__init__()
        self.embed, self.head = nn.Embedding(9, 4), nn.Linear(4, 9)
        self.n_passes = 0

    def forward(self, number, labels, **counts):
        hidden = self.embed(labels[0].roll(1))
        self.n_passes += "random" in sys.argv
        if is_shared():
            record(number)
            if "stall" in sys.argv and not Path("stalled").exists():
                stall()
        if ebsp.rank() == 1:
            self.misbehave(int(number), hidden)
        loss = F.cross_entropy(self.head(hidden), labels[0], reduction="sum")
        return {"loss": loss / counts.get("num_items_in_batch", len(hidden))}

    def misbehave(self, number, hidden):
        if "die" in sys.argv and number in FAULTY:
            os.kill(os.getpid(), signal.SIGKILL)
        if "forward" in sys.argv and len(hidden) > LONG:
            lack_memory()
        if "backward" in sys.argv and len(hidden) > LONG:
            hidden.register_hook(lack_memory)


def own_loop(model, opt, loader):
    loader = ebsp.join(model, opt, loader)
    for _ in range(EPOCHS):
        for window in ebsp.windows(loader, WINDOW):
            opt.zero_grad()
            for batch in window:
                (model(**batch)["loss"] / len(window)).backward()
            opt.step()
    return []


def hugging_face(model, opt, loader):
    import ebsp.transformers
    from transformers import Trainer, TrainingArguments

    trainer = Trainer(model, TrainingArguments(
        "out", per_device_train_batch_size=1, num_train_epochs=EPOCHS,
        gradient_accumulation_steps=WINDOW, logging_steps=1, use_cpu=True,
        train_sampling_strategy="sequential", save_strategy="no",
        max_grad_norm=0, disable_tqdm=True, report_to=[]),
        train_dataset=loader.dataset, optimizers=(opt, None))
    if "scaled" in sys.argv:
        trainer.accelerator.scaler = torch.amp.GradScaler("cpu", 1,
                                                          growth_interval=1)
    ebsp.transformers.join(trainer)
    trainer.train()
    return [x["loss"] for x in trainer.state.log_history if "loss" in x]


def lightning(model, opt, loader):
    import ebsp.lightning
    from lightning import LightningModule, Trainer

    class Module(LightningModule):
        def training_step(self, batch, _):
            loss = self.model(**batch)["loss"]
            self.log("loss", loss, on_step=False, on_epoch=True, batch_size=1,
                     reduce_fx="sum")
            return loss

        def configure_optimizers(self):
            return opt

    module = Module()
    module.model = model
    trainer = Trainer(
        strategy=ebsp.lightning.Strategy(), max_epochs=EPOCHS, logger=False,
        accumulate_grad_batches=WINDOW, enable_checkpointing=False,
        enable_progress_bar=False, enable_model_summary=False)
    trainer.fit(module, loader)
    return [trainer.callback_metrics["loss"].item()]


def train():
    """Returns the weights, and the losses that a trainer has logged."""
    torch.manual_seed(5)
    texts, model = Texts(), Model()
    losses = globals()[sys.argv[1]](
        model, torch.optim.SGD(model.parameters(), 0.5),
        DataLoader(texts, num_workers=int("processes" in sys.argv)))
    assert texts.n_loaded == model.n_passes
    return torch.cat([*(x.detach().flatten() for x in model.parameters()),
                      torch.tensor(losses)])


if __name__ == "__main__":
    with mock.patch.dict(os.environ, EBSP_WORKER=""):
        alone = train()
    torch.testing.assert_close(train(), alone, rtol=1e-4, atol=1e-5)
    passed()
