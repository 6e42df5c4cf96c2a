# SPDX-License-Identifier: Apache-2.0
"""Scripts that train more than once.

    trainings.py CASE...

Alone a case saves what it gives. In a run each worker that comes to the end
compares with that. A worker makes sure that it has got shares in each phase,
unless it is to be left alone (LONELY).
"""
import gc
import importlib
import os
import signal
import sys
import weakref
from pathlib import Path

import torch
from torch import nn
from torch.nn import functional as F
from torch.utils.data import DataLoader

RANK = os.environ.get("EBSP_RANK")
BATCH = 8


class Network(nn.Sequential):
    last_size = 0

    def __init__(self, width=5):
        super().__init__(nn.Linear(4, width), nn.Tanh(), nn.Linear(width, 1))

    def forward(self, x, labels):
        if self.training and torch.is_grad_enabled():
            self.last_size = len(x)
        return {"loss": F.mse_loss(super().forward(x), labels)}

    def copy_result(self):
        assert self.last_size < BATCH or not RANK or "LONELY" in os.environ
        return [x.detach().clone() for x in self.parameters()]


def samples(n=24, factor=2):
    return [{"x": x, "labels": x[:1] * factor} for x in torch.randn(n, 4)]


def load(n=24):
    return DataLoader(samples(n), BATCH, shuffle=True)


def optimize(model):
    return torch.optim.SGD([x for x in model.parameters() if x.requires_grad],
                           0.1, momentum=0.5)


def train(model, opt, loader, backward=torch.Tensor.backward):
    for batch in loader:
        opt.zero_grad()
        backward(model(**batch)["loss"])
        opt.step()
    return model.copy_result()


def own_loop():
    ebsp, found = importlib.import_module("ebsp.torch"), []
    for width in 9, 3, 400:
        model = Network(width)
        opt = optimize(model)
        model[0].requires_grad_(width != 9)  # until just before the first step
        loader = ebsp.join(model, opt, load())
        model.requires_grad_(True)
        found += train(model, opt, loader)
        if width == 9:
            first, first_loader = weakref.ref(model), loader
            gc.freeze()  # which hides the parts of the run from collections
    gc.collect()
    assert first() is None and list(first_loader)

    model = Network()
    model[0].requires_grad_(False)
    opt, earlier = optimize(model), loader
    loader = ebsp.join(model, opt, loader)
    found += train(model, opt, loader)
    model[0].requires_grad_(True)
    opt.add_param_group({"params": model[0].parameters()})
    found += train(model, opt, loader)
    model[2] = nn.Linear(5, 1)
    opt = optimize(model)
    for window in ebsp.windows(loader, 3):
        opt.zero_grad()
        for batch in window:
            model(**batch)["loss"].backward()
        opt.step()
    found += train(model, opt, loader)
    found += train(model, opt, ebsp.join(model, opt, load(16)))
    ebsp.join(model, opt, load())  # which stays unused
    found += train(model, opt, ebsp.join(model, opt, load(16)))
    return [*found, torch.tensor([len(x["x"]) for x in earlier])]


def other_dropout():
    model = Network()
    model[1] = nn.Dropout(0.5 if RANK == "1" else 0.0)
    opt = optimize(model)
    return train(model, opt, importlib.import_module("ebsp.torch").join(
        model, opt, load()))


def hugging_face():
    """The first epoch is the best. Worker 0 may be lost after a training."""
    import transformers

    def make(model):
        return transformers.Trainer(model, transformers.TrainingArguments(
            "out" if RANK else "out-alone", per_device_train_batch_size=BATCH,
            num_train_epochs=2, optim="sgd", learning_rate=0.1, use_cpu=True,
            eval_strategy="epoch", save_strategy="epoch", report_to=[],
            load_best_model_at_end=True, disable_tqdm=True),
            train_dataset=samples(), eval_dataset=samples(8, -2))

    trainer, found = make(Network()), []
    for _ in range(2):
        trainer.train()
        assert trainer.state.best_model_checkpoint.endswith(
            f"checkpoint-{trainer.state.best_global_step}")
        found += trainer.model.copy_result()
    trainer = make(Network(7))
    trainer.train()
    assert trainer.state.best_global_step == 3
    if RANK == "0" and "LOSES_LEAD" in os.environ:
        os.kill(os.getpid(), signal.SIGKILL)
    return found + trainer.model.copy_result()


def lightning():
    import lightning.pytorch as pl

    class Module(pl.LightningModule):
        def __init__(self, width):
            super().__init__()
            self.net, self.lr, self.batch_size = Network(width), 0.1, BATCH
            self.backbone = self.net[0]

        def training_step(self, batch):
            return self.net(**batch)["loss"]

        def train_dataloader(self):
            return load(16 + BATCH * self.current_epoch)

        def configure_optimizers(self):
            return torch.optim.SGD(
                [x for x in self.parameters() if x.requires_grad], self.lr)

    def make(**options):
        return pl.Trainer(accelerator="cpu", max_epochs=2, logger=False,
                          enable_progress_bar=False,
                          enable_checkpointing=False, **options)

    pl.tuner.Tuner(make(accumulate_grad_batches=2)).lr_find(Module(3),
                                                            num_training=2)
    pl.tuner.Tuner(make()).scale_batch_size(Module(3), max_trials=2)
    module, trainer = Module(5), make()
    pl.tuner.Tuner(trainer).lr_find(module, max_lr=0.2, num_training=20)
    trainer.fit(module)
    trainer.fit_loop.max_epochs = 3
    trainer.fit(module)
    found = module.net.copy_result()
    for options in ({"reload_dataloaders_every_n_epochs": 1},
                    {"callbacks": pl.callbacks.BackboneFinetuning(1)}):
        module = Module(6)
        make(**options).fit(module)
        found += module.net.copy_result()
    return found


def folds(set_up, set_up_loader, backward):
    """Two models take turns on new loaders, and a third comes later."""
    def make():
        model = Network()
        return set_up(model, optimize(model))

    found = []
    for pair in [make(), make()] * 2:
        loader = set_up_loader(load())
        found += train(*pair, loader, backward)
    return found + train(*make(), loader, backward)


def fabric():
    own = importlib.import_module("lightning").Fabric(accelerator="cpu")
    return folds(own.setup, own.setup_dataloaders, own.backward)


def accelerate():
    own = importlib.import_module("accelerate").Accelerator(cpu=True)
    return folds(own.prepare, own.prepare, own.backward)


if __name__ == "__main__":
    torch.manual_seed(3)
    found = [x for case in sys.argv[1:] for x in globals()[case]()]
    if RANK is None:
        torch.save(found, "alone")
    else:
        torch.testing.assert_close(found, torch.load("alone"))
        Path(f"passed-{RANK}").touch()
