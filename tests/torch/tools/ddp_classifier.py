# SPDX-License-Identifier: Apache-2.0
"""For torchrun: a model that accepts the count of tokens, and ignores it."""
import torch
import transformers

import tiny

model = tiny.bert()
rows = [{"input_ids": x, "labels": int(x[0] % 2)}
        for x in torch.randint(2, 32, (32, 6))]
arguments = tiny.arguments(per_device_train_batch_size=4)
tiny.train(transformers.Trainer(
    model, transformers.TrainingArguments(**arguments), train_dataset=rows))
