# SPDX-License-Identifier: Apache-2.0
"""TRL's DPOTrainer, which gathers a reward for each sample to log it."""
import datasets
import tiny
import trl

trainer = trl.DPOTrainer(
    tiny.llama(), tiny.llama(), trl.DPOConfig(**tiny.arguments()),
    processing_class=tiny.tokenizer(),
    train_dataset=datasets.Dataset.from_list(
        [{"prompt": tiny.text(), "chosen": " " + tiny.text(),
          "rejected": " " + tiny.text()} for _ in range(32)]))
tiny.train(trainer)
