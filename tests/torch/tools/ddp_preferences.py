# SPDX-License-Identifier: Apache-2.0
"""For torchrun: DPO gathers a number for each sample, to log their mean."""
import datasets
import trl

import tiny

rows = [{"prompt": tiny.text() + " ", "chosen": tiny.text(),
         "rejected": tiny.text()} for _ in range(32)]
arguments = trl.DPOConfig(**tiny.arguments(per_device_train_batch_size=4))
tiny.train(trl.DPOTrainer(
    tiny.llama(), tiny.llama(), arguments, processing_class=tiny.tokenizer(),
    train_dataset=datasets.Dataset.from_list(rows)))
