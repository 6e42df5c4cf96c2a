# SPDX-License-Identifier: Apache-2.0
"""A Trainer for a language model, as transformers 4 and 5 both have it."""
import torch
import transformers

import tiny

model = tiny.llama()
rows = [{"input_ids": x, "labels": x} for x in torch.randint(2, 32, (32, 6))]
tiny.train(transformers.Trainer(
    model, transformers.TrainingArguments(**tiny.arguments()),
    train_dataset=rows))
