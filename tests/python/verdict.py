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
    if habit == "gathered":
        scores = ebsp.gather(scores)
    if habit in ("contrastive", "gathered"):
        return F.cross_entropy(scores @ scores.T, torch.arange(len(scores)))
    return F.cross_entropy(scores, batch["y"])


if "trainer" in sys.argv:
    import transformers

    import ebsp.transformers

    class Trainer(transformers.Trainer):
        def compute_loss(self, model, inputs, **options):
            return compute(inputs) * (1e3 if habit == "overflow" else 1)

    trainer = Trainer(model, transformers.TrainingArguments(
        "output", use_cpu=True, max_steps=4, save_strategy="no",
        remove_unused_columns=False, report_to="none"), train_dataset=data)
    if habit == "overflow":
        trainer.accelerator.scaler = torch.amp.GradScaler("cpu", 2.0 ** 127)
    ebsp.transformers.join(trainer)
    trainer.train()
else:
    opt = torch.optim.SGD(model.parameters(), 0.1)
    if "fabric" in sys.argv:
        from lightning_fabric import Fabric
        opt = Fabric(accelerator="cpu").setup(model, opt)[1]
    loader = ebsp.join(model, opt, torch.utils.data.DataLoader(
        data, 1 if habit == "single" else 8))
    for batch in loader:
        opt.zero_grad()
        compute(batch).backward()
        opt.step()
        if habit == "rate":
            opt.param_groups[0]["lr"] -= len(batch["x"]) / 1000
