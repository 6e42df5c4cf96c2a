# SPDX-License-Identifier: Apache-2.0
"""A Trainer whose loss divides by the weights of its labels."""
import torch
import transformers

import tiny


class Weighted(transformers.Trainer):
    def compute_loss(self, model, inputs, **options):
        return torch.nn.functional.cross_entropy(
            model(inputs["input_ids"]).logits, inputs["labels"],
            torch.tensor([1.0, 9.0]))


model = tiny.bert()
rows = [{"input_ids": x, "labels": int(x[0] % 3 == 0)}
        for x in torch.randint(2, 32, (32, 6))]
tiny.train(Weighted(model, transformers.TrainingArguments(**tiny.arguments()),
                    train_dataset=rows))
