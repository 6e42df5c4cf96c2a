# SPDX-License-Identifier: Apache-2.0
"""tried_trainer.py WINDOW: an unchanged Trainer, with 100 mini-batches."""
import sys

import torch
import transformers


class Network(torch.nn.Linear):
    def forward(self, x, labels):
        return {"loss": (super().forward(x) - labels).square().mean()}


transformers.Trainer(Network(4, 1), transformers.TrainingArguments(
    "out-all", per_device_train_batch_size=64, use_cpu=True, report_to=[],
    gradient_accumulation_steps=int(sys.argv[1])),
    train_dataset=[{"x": x, "labels": x[:1]} for x in torch.randn(6400, 4)]
).train()
