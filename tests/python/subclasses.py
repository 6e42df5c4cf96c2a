# SPDX-License-Identifier: Apache-2.0
"""Subclasses of the Hugging Face Trainer that override its methods.

    subclasses.py CLASS...

Alone it saves the model and the logs of each. A run compares with those that
are there. With the file "crash" worker 1 dies in its third pass.
"""
import os
import signal
import sys
from collections import defaultdict
from pathlib import Path
from types import SimpleNamespace

import torch
from transformers import Trainer, TrainerCallback, TrainingArguments

RANK = os.environ.get("EBSP_RANK")


class Network(torch.nn.Linear):
    def forward(self, x, labels, num_items_in_batch=None, **_):
        errors = (super().forward(x) - labels).square() * (labels != -100)
        return {"loss": errors.sum() / num_items_in_batch}


def get_batch_samples(self, batches, n, device):
    """It changes the mini-batches in place, and counts in its own way."""
    found = [next(batches) for _ in range(n)]
    for batch in found:
        batch["x"] *= 2
    count = sum((x["labels"] > 0).sum() + len(x["x"]) / 2 for x in found)
    return found, self.accelerator.gather(torch.as_tensor(count))


class Stateless(Trainer):
    get_batch_samples = get_batch_samples

    def _prepare_inputs(self, inputs):
        self.args.shift = 1  # as a cache would be filled
        return super()._prepare_inputs({**inputs, "x": inputs["x"] + 1})

    def training_step(self, model, inputs, *args):
        return super().training_step(model, {**inputs, "x": -inputs["x"]},
                                     *args)


class Probe(TrainerCallback):
    def on_step_begin(self, args, state, control, **options):
        if state.global_step == 0:
            torch.ones(2, requires_grad=True).square().sum().backward()


class Patched(Trainer):
    """It also tries a backward pass before the first mini-batch."""

    def __init__(self, *args, **options):
        Trainer.get_batch_samples = get_batch_samples
        super().__init__(*args, **options, callbacks=[Probe()])


class Noting(Stateless):
    """Which lists a worker has depends on its samples."""

    def train(self):
        self.noted = defaultdict(lambda: defaultdict(list))
        self.meter = SimpleNamespace(n=0)
        super().train()

    def compute_loss(self, model, inputs, **options):
        for x in inputs["x"][:, 0].tolist():
            self.noted["train"][f"noted {round(x)}"].append(x)
        self.meter.n += 1
        if RANK == "1" and self.meter.n == 3 and Path("crash").exists():
            Path("crash").unlink()
            os.kill(os.getpid(), signal.SIGKILL)
        return super().compute_loss(model, inputs, **options)

    def log(self, logs, *args):
        for name, values in self.noted.pop("train", {}).items():
            logs[name] = self.accelerator.reduce(  # their order matters
                torch.tensor(values).cumsum(0).sum()).item()
        super().log({**logs, "passes": self.meter.n}, *args)


class Buffering(Trainer):
    """All passes of a step compute its first mini-batch."""

    buffer = ()

    def fill(self, inputs):
        self.buffer = self.buffer[1:] or [inputs] * 4

    def _prepare_inputs(self, inputs):
        self.fill(inputs)
        return self.buffer[0]


class Hiding(Trainer):
    """Its source does not show that its passes depend on each other."""

    def _prepare_inputs(self, inputs):
        setattr(self, "turn", getattr(self, "turn", 0) + 1)
        return inputs

    def get_batch_samples(self, *args):
        found, n = super().get_batch_samples(*args)
        return [{**x, "total": n} for x in found], n


class Flat(Trainer):
    def compute_loss(self, *args, **options):
        return 0 * super().compute_loss(*args, **options)


for name in sys.argv[1:]:
    torch.manual_seed(0)
    samples = [{"x": x, "labels": x[:3] * 2} for x in torch.randn(48, 4)]
    trainer = globals()[name](Network(4, 3), TrainingArguments(
        "out", per_device_train_batch_size=int(os.environ.get("BATCH", 1)),
        gradient_accumulation_steps=4, num_train_epochs=1, optim="sgd",
        learning_rate=0.02, max_grad_norm=0, logging_steps=2, use_cpu=True,
        save_strategy="no", report_to=[], disable_tqdm=True),
        train_dataset=samples)
    trainer.train()
    found = [trainer.model.state_dict(), [
        {key: x for key, x in log.items() if key.startswith(("loss", "noted"))}
        for log in trainer.state.log_history]]
    if RANK is None:
        torch.save(found, name)
    elif Path(name).exists():
        torch.testing.assert_close(found, torch.load(name), rtol=1e-4,
                                   atol=1e-6)
        print("equal to", name)
