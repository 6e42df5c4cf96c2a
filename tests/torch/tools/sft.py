# SPDX-License-Identifier: Apache-2.0
"""sft.py [N]: TRL's SFTTrainer, which accumulates N mini-batches."""
import sys

import datasets
import tiny
import trl

n = int(sys.argv[1]) if sys.argv[1:] else 1
trainer = trl.SFTTrainer(
    tiny.llama(),
    trl.SFTConfig(**tiny.arguments(gradient_accumulation_steps=n)),
    processing_class=tiny.tokenizer(),
    train_dataset=datasets.Dataset.from_list(
        [{"text": tiny.text()} for _ in range(32 * n)]))
tiny.train(trainer)
