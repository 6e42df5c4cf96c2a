# SPDX-License-Identifier: Apache-2.0
"""Trainers whose script does not know ebsp.

    unchanged.py CASE [ARGUMENT]

Alone a case saves what it gives. In a run it compares with that, and makes
sure that it has computed only a share of the mini-batches.
"""
import importlib
import os
import subprocess
import sys
from pathlib import Path

import torch
from torch.nn import functional as F
from torch.utils.data import DataLoader

RANK = os.environ.get("EBSP_RANK")
sizes = []  # of the mini-batches that this process has trained on


class Network(torch.nn.Linear):
    def __init__(self):
        super().__init__(4, 1)

    def forward(self, x, labels):
        if self.training and torch.is_grad_enabled():
            sizes.append(len(x))
        return {"loss": F.mse_loss(super().forward(x), labels)}


def samples():
    return [{"x": x, "labels": x[:1] * 2} for x in torch.randn(40, 4)]


def hugging_face():
    import transformers

    class Subclass(transformers.Trainer):
        def train(self):
            return super().train()

    trainer = Subclass(Network(), transformers.TrainingArguments(
        f"out-{RANK}", per_device_train_batch_size=8, num_train_epochs=2,
        gradient_accumulation_steps=2, optim="sgd", learning_rate=0.1,
        logging_steps=2, eval_strategy="epoch", eval_on_start=True,
        use_cpu=True, report_to=[]),
        train_dataset=samples(), eval_dataset=samples())
    trainer.evaluate()
    trainer.train()
    logs = [log[key] for log in trainer.state.log_history for key in (
        "loss", "eval_loss", "grad_norm", "epoch", "train_loss") if key in log]
    return [*trainer.model.parameters(), torch.tensor(logs)]


def lightning(name):
    package = importlib.import_module(name)

    class Module(package.LightningModule):
        def __init__(self):
            super().__init__()
            self.net = Network()

        def training_step(self, batch):
            return self.net(**batch)["loss"]

        def validation_step(self, batch):
            self.log("val_loss", self.net(**batch)["loss"])

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), 0.1)

    strategy = "auto"
    if "WITH_LINE" in os.environ:
        strategy = importlib.import_module("ebsp.lightning").Strategy()
    module, held_out = Module(), DataLoader(samples(), 8)
    trainer = package.Trainer(strategy=strategy, accelerator="cpu",
                              max_epochs=2, default_root_dir=f"out-{RANK}")
    trainer.validate(module, held_out)
    trainer.fit(module, DataLoader(samples(), 8, shuffle=True), held_out)
    return [*module.parameters(), trainer.callback_metrics["val_loss"]]


def loop(prepare, backward):
    """The loader that is read first only evaluates."""
    model = Network()
    model, opt, held_out, loader = prepare(
        model, torch.optim.SGD(model.parameters(), 0.1),
        DataLoader(samples(), 8), DataLoader(samples(), 8, shuffle=True))
    losses = []
    for _ in range(2):
        model.eval()
        losses += [model(**batch)["loss"] for batch in held_out]
        model.train()
        for batch in loader:
            backward(model(**batch)["loss"])
            opt.step()
            opt.zero_grad()
    child = "import os, sys; sys.exit('EBSP_HOOK' in os.environ)"
    subprocess.run([sys.executable, "-c", child], check=True)
    return [*model.parameters(), *losses]


def accelerate():
    from accelerate import Accelerator

    accelerator = Accelerator(cpu=True)
    return loop(accelerator.prepare, accelerator.backward)


def fabric():
    from lightning import Fabric

    own = Fabric(accelerator="cpu")
    found = loop(lambda model, opt, *loaders: (
        *own.setup(model, opt), *own.setup_dataloaders(*loaders)),
        own.backward)
    own.save(f"saved-{RANK}", {"found": found})
    return found


if __name__ == "__main__":
    torch.manual_seed(3)
    found = [x.detach() for x in globals()[sys.argv[1]](*sys.argv[2:])]
    if RANK is None:
        torch.save(found, "alone")
    else:
        torch.testing.assert_close(found, torch.load("alone"))
        assert sum(sizes) < 80, sizes
        Path(f"passed-{RANK}").touch()
