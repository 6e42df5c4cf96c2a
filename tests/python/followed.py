# SPDX-License-Identifier: Apache-2.0
"""Unchanged trainers whose cut cannot be tested, or fails its test.

    followed.py CASE...

With $ALONE it saves the model of each case, and the trainer's best checkpoint.
A run compares with these. With a file "die" or "pause" the first worker in
step 13 does so; a pause lasts until there is a file "go".
"""
import contextlib
import os
import signal
import sys
from pathlib import Path

import torch
from torch import nn
from torch.utils.data import DataLoader, IterableDataset

IS_ALONE = "ALONE" in os.environ
FOLDER = Path("alone" if IS_ALONE else "out")
N_EPOCHS, N_SAMPLES, BATCH = 3, 64, 8
WARM_UP = 10  # steps, after which some losses begin to couple the samples


def disturb(step):
    """Another program takes the order, as the script may change only a draft.
    """
    if step == 13 and os.system("mv die died 2>/dev/null") == 0:
        os.kill(os.getpid(), signal.SIGKILL)
    if step == 13 and os.system("mv pause paused 2>/dev/null") == 0:
        os.system("until [ -e go ]; do sleep 0.05; done")


def make_network():
    return nn.Sequential(nn.Linear(4, 16), nn.Tanh(), nn.Linear(16, 1))


def coupled_loss(network, x, strength=0.5):
    y = network(x)
    return (y - strength * y.mean() - x[:, :1] ** 2).square().mean()


class Stream(IterableDataset):
    def __init__(self, samples):
        self.samples = samples

    def __iter__(self):
        return iter(self.samples)


class Twice(torch.optim.SGD):
    def step(self, closure):
        closure()
        return super().step(closure)


def with_lightning(case, folder):
    import lightning

    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.network = make_network()
            self.automatic_optimization = case != "manual"
            if case == "spectral":
                nn.utils.spectral_norm(self.network[0])
            if case == "penalty":
                self.network.insert(1, nn.BatchNorm1d(16))

        def on_train_batch_start(self, *_):
            disturb(self.global_step)

        def training_step(self, x):
            x = x.flatten(0, -2)  # a series has many rows
            if case == "draws":
                x = x[torch.randint(len(x), [BATCH])]
            is_plain = case in ("plain", "penalty", "stopping") or (
                case == "warmed_up" and self.global_step < WARM_UP)
            strength = 1e-3 if case == "slight" else 0.5
            loss = (self.network(x).square().mean() if is_plain
                    else coupled_loss(self.network, x, strength))
            if case == "penalty":
                slope, = torch.autograd.grad(
                    self.network(x.requires_grad_()).square().sum(), x,
                    create_graph=True)
                loss = loss + slope.square().mean() / 10
            self.log("loss", loss)
            if case == "manual":
                self.optimizers().zero_grad()
                self.manual_backward(loss)
                self.optimizers().step()
            return loss

        def validation_step(self, x):
            self.log("held_out", coupled_loss(self.network, x))

        def configure_optimizers(self):
            if case == "lbfgs":
                return torch.optim.LBFGS(self.parameters(), 0.01, 1)
            kind = Twice if case == "twice" else torch.optim.SGD
            return kind(self.parameters(), 0.02, momentum=0.5)

    class Scaling(lightning.pytorch.plugins.MixedPrecision):
        def autocast_context_manager(self):
            return contextlib.nullcontext()

    scaling = [Scaling("16-mixed", "cpu", torch.amp.GradScaler("cpu"))]
    module, samples = Module(), torch.randn(N_SAMPLES, 4)
    loader = (DataLoader(Stream(samples), BATCH) if case == "stream"
              else DataLoader(samples.view(-1, BATCH, 4)) if case == "series"
              else DataLoader(samples, BATCH, shuffle=True))
    callbacks = [lightning.pytorch.callbacks.ModelCheckpoint(
        monitor="held_out")]
    if case == "stopping":
        callbacks.append(lightning.pytorch.callbacks.EarlyStopping(
            "held_out", patience=1, min_delta=10))
    trainer = lightning.Trainer(
        max_epochs=N_EPOCHS, accelerator="cpu", enable_progress_bar=False,
        enable_model_summary=False, log_every_n_steps=4,
        accumulate_grad_batches=2 if case == "spectral" else 1,
        logger=lightning.pytorch.loggers.CSVLogger(folder),
        callbacks=callbacks, plugins=scaling if case == "scaled" else None)
    trainer.fit(module, loader, DataLoader(samples[:16], BATCH))
    best = torch.load(trainer.checkpoint_callback.best_model_path)
    return module.state_dict(), best["state_dict"], best["global_step"]


def with_hugging_face(case, folder):
    import transformers

    class Model(nn.Module):
        def __init__(self):
            super().__init__()
            self.network = make_network()

        def forward(self, x, labels):
            if case == "late" and trainer.state.global_step < WARM_UP:
                return {"loss": self.network(x).square().mean()}
            return {"loss": coupled_loss(self.network, x)}

    class Disturber(transformers.TrainerCallback):
        def on_step_begin(self, args, state, control, **_):
            disturb(state.global_step)

    class Buffering(transformers.Trainer):
        """Each pass also has the samples of the one before."""

        before = None

        def _prepare_inputs(self, inputs):
            if not self.model.training:
                return inputs
            before, self.before = self.before or inputs, inputs
            return {**inputs, "x": inputs["x"] + before["x"].flip(0) / 4}

    class Adversarial(transformers.Trainer):
        """A second pass follows with weights that the first one has moved."""

        def training_step(self, model, *args):
            loss = super().training_step(model, *args)
            weight = model.network[0].weight
            before = weight.detach().clone()
            weight.data += weight.grad / weight.grad.norm()
            super().training_step(model, *args)
            weight.data.copy_(before)
            return loss

    samples = [{"x": x, "labels": 0} for x in torch.randn(N_SAMPLES, 4)]
    n_passes = 2 if case == "stateful" else 1
    kinds = {"stateful": Buffering, "adversarial": Adversarial}
    trainer = kinds.get(case, transformers.Trainer)(
        Model(), transformers.TrainingArguments(
            folder, per_device_train_batch_size=BATCH // n_passes,
            gradient_accumulation_steps=n_passes, num_train_epochs=N_EPOCHS,
            optim="sgd", learning_rate=0.05, eval_strategy="epoch",
            save_strategy="epoch", save_total_limit=2, use_cpu=True,
            load_best_model_at_end=True, greater_is_better=True,
            metric_for_best_model="loss", disable_tqdm=True, report_to=[]),
        train_dataset=samples, eval_dataset=samples[:16],
        callbacks=[Disturber()])
    trainer.train()
    return (trainer.model.state_dict(), trainer.state.best_global_step,
            torch.tensor([x["eval_loss"] for x in trainer.state.log_history
                          if "eval_loss" in x]))


for case in sys.argv[1:]:
    torch.manual_seed(0)
    train = (with_hugging_face
             if case in ("coupled", "stateful", "late", "adversarial")
             else with_lightning)
    found = train(case, FOLDER / case)
    if IS_ALONE:
        torch.save(found, f"{case}.pt")
    else:
        torch.testing.assert_close(found, torch.load(f"{case}.pt"), rtol=1e-4,
                                   atol=1e-5)
        print("equal to", case)
