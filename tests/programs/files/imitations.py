# SPDX-License-Identifier: Apache-2.0
"""Small loops with the habits of programs that no registry has. The first
argument names the function to run."""
from __future__ import annotations

import copy
import itertools
import shutil
import sys
import time
from pathlib import Path
from typing import Any

import torch
import torch.nn.functional as F
from torch.utils.data import DataLoader

nn: Any = torch.nn
STEPS = 18
PICTURES, LABELS = torch.randn(96, 3, 32, 32), torch.randint(3, (96,))
PAIRS: Any = [*zip(PICTURES, LABELS)]


def make_layers(norm: Any = nn.Identity) -> Any:
    return nn.Sequential(
        nn.Conv2d(3, 96, 3, padding=1, bias=False), norm(96), nn.SiLU(),
        nn.Conv2d(96, 96, 3, padding=1), nn.SiLU(), nn.Conv2d(96, 3, 1))


def make_classifier(norm: Any = nn.Identity) -> Any:
    return nn.Sequential(make_layers(norm), nn.AvgPool2d(32), nn.Flatten())


def make_dated_folder() -> Path:
    folder = Path("out", time.strftime("%Y%m%d-%H%M%S"))
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def no_loader() -> None:
    """As nanoGPT: it draws each mini-batch itself, one pass ahead, and its
    evaluation draws from the same generator."""
    model = make_classifier()
    optimizer = torch.optim.AdamW(model.parameters())
    rows = torch.randint(96, (2,))
    for step in range(STEPS):
        optimizer.param_groups[0]["lr"] = 0.001 * (1 - step / STEPS)
        if step % 6 == 0:
            with torch.no_grad():
                print(model(PICTURES[torch.randint(96, (4,))]).mean())
            torch.save(model.state_dict(), "model.pt")
        for _ in range(6):
            loss: Any = F.cross_entropy(model(PICTURES[rows]), LABELS[rows])
            rows = torch.randint(96, (2,))
            (loss / 6).backward()
        nn.utils.clip_grad_norm_(model.parameters(), 1)
        optimizer.step()
        optimizer.zero_grad()


def epochs() -> None:
    """As timm and PyTorch's examples: BatchNorm, no accumulation, a moving
    average, and a checkpoint for each epoch in a folder named by the clock."""
    model, folder = make_classifier(nn.BatchNorm2d), make_dated_folder()
    average = copy.deepcopy(model).eval()
    optimizer = torch.optim.SGD(model.parameters(), 0.05, 0.9)
    schedule = torch.optim.lr_scheduler.StepLR(optimizer, 1, 0.7)
    loader = DataLoader(PAIRS, 16, shuffle=True, num_workers=1)
    for epoch in range(3):
        for x, y in loader:
            loss: Any = F.cross_entropy(model(x), y)
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
            for mean, new in zip(average.parameters(), model.parameters()):
                mean.data.lerp_(new.data, 0.1)
        schedule.step()
        with torch.no_grad(), open(folder / "summary.csv", "a") as summary:
            for x, y in DataLoader(PAIRS[:16], 8):
                print(epoch, F.cross_entropy(average(x), y), file=summary)
        torch.save(model.state_dict(), folder / "last.pt")
        shutil.copy(folder / "last.pt", folder / f"{epoch}.pt")


def _denoise(loader: Any, accumulation: int) -> None:
    from accelerate import Accelerator
    accelerator = Accelerator(gradient_accumulation_steps=accumulation)
    encoder, model = make_layers().requires_grad_(False), make_layers()
    model, optimizer, loader = accelerator.prepare(
        model, torch.optim.AdamW(model.parameters()), loader)
    step = 0
    for x, noise in itertools.chain.from_iterable([loader] * STEPS):
        with accelerator.accumulate(model):
            accelerator.backward(F.mse_loss(model(encoder(x) + noise), noise))
            if accelerator.sync_gradients:
                accelerator.clip_grad_norm_(model.parameters(), 1)
            optimizer.step()
            optimizer.zero_grad()
        step += accelerator.sync_gradients
        if accelerator.sync_gradients and step % 6 == 0:
            accelerator.save_state(f"checkpoint-{step}")
        if step == STEPS:
            break


def counted_steps() -> None:
    """As the scripts of diffusers: accelerate accumulates single samples
    behind a frozen encoder, and the script counts its steps."""
    samples: Any = [*zip(PICTURES[:40], PICTURES[40:])]
    _denoise(DataLoader(samples, shuffle=True), 4)


def ready_batches() -> None:
    """As sd-scripts: the data set makes the mini-batches."""
    batches: Any = [*zip(PICTURES[:48].chunk(24), PICTURES[48:].chunk(24))]
    _denoise(DataLoader(batches, shuffle=True, collate_fn=lambda x: x[0]), 3)


def dated_lightning() -> None:
    """As a Lightning project with Hydra: BatchNorm, a folder named by the
    clock, and a test of the best checkpoint."""
    import lightning

    class Module(lightning.LightningModule):  # type: ignore[misc]
        def __init__(self) -> None:
            super().__init__()
            self.model = make_classifier(nn.BatchNorm2d)

        def training_step(self, batch: Any) -> Any:
            return F.cross_entropy(self.model(batch[0]), batch[1])

        def test_step(self, batch: Any) -> None:
            self.log("loss", F.cross_entropy(self.model(batch[0]), batch[1]))

        def configure_optimizers(self) -> Any:
            return torch.optim.SGD(self.parameters(), 0.05)

    trainer = lightning.Trainer(max_epochs=3,
                                default_root_dir=make_dated_folder())
    trainer.fit(Module(), DataLoader(PAIRS, 16, shuffle=True))
    trainer.test(dataloaders=DataLoader(PAIRS[:16], 8), ckpt_path="best")


if __name__ == "__main__":
    globals()[sys.argv[1]]()
