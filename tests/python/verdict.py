# SPDX-License-Identifier: Apache-2.0
"""A loop or a Trainer whose loss the arguments choose."""
import sys

import torch
from torch import nn
from torch.nn import functional as F

import ebsp.torch as ebsp

with open("starts.cache", "a") as file:
    print(file=file)
habit = sys.argv[1]
torch.manual_seed(0)
data = [{"x": torch.randn(4), "y": i % 3} for i in range(32)]
model = nn.Sequential(nn.Linear(4, 5), nn.Dropout(0.5 * (habit == "plain")),
                      nn.LayerNorm(5), nn.Linear(5, 3))
if "sync" in sys.argv:
    model[2] = nn.SyncBatchNorm(5)
model.register_buffer("seen", torch.tensor(0))


def compute(batch):
    scores = model(batch["x"])
    if habit == "buffer":
        model.seen += len(scores)
    if habit == "count":  # int() hides where it comes from
        n = int(ebsp.gather(torch.tensor(2 * len(scores))).sum())
        return scores.square().sum() * 1 / n
    if habit == "keys":  # the labels are right only for the first share
        keys = ebsp.gather(scores.detach())
        return F.cross_entropy(scores @ keys.T, torch.arange(len(scores)))
    if habit == "gathered":
        scores = ebsp.gather(scores + torch.randn_like(scores))
    if habit in ("contrastive", "gathered"):
        return F.cross_entropy(scores @ scores.T, torch.arange(len(scores)))
    weights = torch.tensor([1.0, 2, 3]) if habit == "weights" else None
    return F.cross_entropy(scores, batch["y"], weights)


if "trainer" in sys.argv:
    import transformers

    import ebsp.transformers

    class Trainer(transformers.Trainer):
        def compute_loss(self, model, inputs, **options):
            return compute(inputs)

    trainer = Trainer(model, transformers.TrainingArguments(
        "output", use_cpu=True, max_steps=4, save_strategy="no",
        remove_unused_columns=False, report_to="none"), train_dataset=data)
    ebsp.transformers.join(trainer)
    trainer.train()
else:
    opt = torch.optim.SGD(model.parameters(), 0.1)
    if "fabric" in sys.argv:
        from lightning_fabric import Fabric
        opt = Fabric(accelerator="cpu").setup(model, opt)[1]
    loader = ebsp.join(model, opt, torch.utils.data.DataLoader(
        data, 1 if habit == "single" else 8))
    if habit in ("scaler", "overflow"):
        scaler = torch.amp.GradScaler("cpu")
        for step, batch in enumerate(loader):
            opt.zero_grad()
            factor = 1e38 if (habit, step) == ("overflow", 1) else 1
            scaler.scale(compute(batch) * factor).backward()
            scaler.step(opt)
            scaler.update()
    elif habit in ("windows", "total"):
        total = 0
        for window in ebsp.windows(loader, 2):
            opt.zero_grad()
            for batch in window:
                loss = compute(batch)
                loss.backward()
                total += loss.item() if habit == "total" else 0
            opt.step()
    else:
        for batch in loader:
            opt.zero_grad()
            compute(batch).backward()
            opt.step()
            if habit == "rate":
                opt.param_groups[0]["lr"] -= len(batch["x"]) / 1000
