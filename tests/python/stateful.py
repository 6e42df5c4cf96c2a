# SPDX-License-Identifier: Apache-2.0
"""stateful.py WAY...: trains on torchdata's StatefulDataLoader in each way.

The first training saves a checkpoint of its own in the second epoch, and a
second one goes on from it. Both must end with the weights of the script alone,
which runs first and leaves these in a file.
"""
import copy
import os
import sys

import torch
from torch.utils.data import DataLoader, IterableDataset, TensorDataset
from torchdata.stateful_dataloader import StatefulDataLoader

import ebsp.torch as ebsp

ALONE = "EBSP_RANK" not in os.environ
SAMPLES = torch.linspace(-1, 1, 64 * 3).reshape(64, 3).sin()
BATCH, WINDOW = 8, 2
SAVED_AT = 4  # mini-batches of the second epoch


class Stream(IterableDataset):
    position = 0

    def __iter__(self):
        while self.position < len(SAMPLES):
            self.position += 1
            yield SAMPLES[self.position - 1],
        self.position = 0

    def state_dict(self):
        return {"position": self.position}

    def load_state_dict(self, state):
        self.position = state["position"]


def collate(samples):
    return torch.stack([x for x, in samples]),


def collate_columns(samples):
    return {"columns": collate(samples)[0].T}


class Centering(StatefulDataLoader):
    def __iter__(self):
        for batch in super().__iter__():
            is_collated = isinstance(batch, tuple)
            yield (batch[0] - batch[0].mean(0),) if is_collated else batch


class Forwarding(StatefulDataLoader):
    def __iter__(self):
        yield from super().__iter__()


def make():
    torch.manual_seed(0)
    model = torch.nn.Linear(3, 1)
    return model, torch.optim.SGD(model.parameters(), 0.1)


def find_loss(model, batch):
    x = batch["columns"].T if isinstance(batch, dict) else batch[0]
    return (model(x) - 1).square().mean()


def save(model, loader):
    return copy.deepcopy([model.state_dict(), loader.state_dict()])


def loop(saved, data, in_windows=False, kind=StatefulDataLoader, **options):
    """Returns the final model, and a checkpoint."""
    model, opt = make()
    loader = ebsp.join(model, opt, kind(data, BATCH, **options))
    if saved:
        model.load_state_dict(saved[0])
        loader.load_state_dict(saved[1])
    for epoch in range(1 if saved else 0, 3):
        steps = (ebsp.windows(loader, WINDOW) if in_windows
                 else ([x] for x in loader))
        for i, window in enumerate(steps, 1):
            for batch in window:
                find_loss(model, batch).backward()
            opt.step()
            opt.zero_grad()
            if not saved and (epoch, i * len(window)) == (1, SAVED_AT):
                saved = save(model, loader)
    return model, saved


def accelerated(saved):
    from accelerate import Accelerator, DataLoaderConfiguration
    accelerator = Accelerator(
        gradient_accumulation_steps=WINDOW,
        dataloader_config=DataLoaderConfiguration(
            use_stateful_dataloader=True))
    model, opt, loader = accelerator.prepare(*make(), DataLoader(
        TensorDataset(SAMPLES), BATCH, collate_fn=collate))
    loader = ebsp.join(model, opt, loader)
    if saved:
        model.load_state_dict(saved[0])
        loader.load_state_dict(saved[1])
    n_steps = 0
    for _ in range(1 if saved else 0, 3):
        for batch in loader:
            with accelerator.accumulate(model):
                accelerator.backward(find_loss(model, batch))
                opt.step()
                opt.zero_grad()
            n_steps += accelerator.sync_gradients
            if not saved and n_steps * WINDOW == len(loader) + SAVED_AT:
                saved = save(model, loader)
    return model, saved


def lightning(saved):
    import lightning as L
    from ebsp.lightning import Strategy

    class Module(L.LightningModule):
        def __init__(self):
            super().__init__()
            self.model, self.opt = make()

        def training_step(self, batch):
            return find_loss(self.model, batch)

        def configure_optimizers(self):
            return self.opt

    module, step = Module(), (len(SAMPLES) // BATCH + SAVED_AT) // WINDOW
    folder = "alone" if ALONE else "joined"
    L.Trainer(
        strategy=Strategy(), max_epochs=3, accumulate_grad_batches=WINDOW,
        logger=False, enable_progress_bar=False,
        callbacks=L.pytorch.callbacks.ModelCheckpoint(
            folder, "{step}", every_n_train_steps=step, save_top_k=-1)
    ).fit(module, StatefulDataLoader(TensorDataset(SAMPLES), BATCH),
          ckpt_path=saved)
    return module.model, f"{folder}/step={step}.ckpt"


WAYS = {
    "stream": lambda saved: loop(saved, Stream()),
    "shuffled": lambda saved: loop(saved, TensorDataset(SAMPLES), shuffle=True,
                                   collate_fn=collate),
    "processes": lambda saved: loop(saved, TensorDataset(SAMPLES),
                                    num_workers=1, persistent_workers=True),
    "windows": lambda saved: loop(saved, Stream(), in_windows=True),
    "centering": lambda saved: loop(saved, Stream(), kind=Centering,
                                    collate_fn=collate),
    "forwarding": lambda saved: loop(saved, Stream(), kind=Forwarding,
                                     collate_fn=collate_columns),
    "accelerate": accelerated, "lightning": lightning}

for way in sys.argv[1:]:
    whole, saved = WAYS[way](None)
    continued, _ = WAYS[way](saved)
    if ALONE:
        torch.save(whole.weight, f"{way}.pt")
    for model in whole, continued:
        assert torch.allclose(model.weight, torch.load(f"{way}.pt")), way
if not ALONE:
    open(f"passed-{os.environ['EBSP_RANK']}", "w").close()
