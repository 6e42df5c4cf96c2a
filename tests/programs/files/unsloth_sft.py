# SPDX-License-Identifier: Apache-2.0
"""Unsloth has no command in its README: users call it in a script."""
from unsloth import FastLanguageModel  # It has to come first.

import torch
from datasets import load_dataset
from trl import SFTConfig, SFTTrainer

model, tokenizer = FastLanguageModel.from_pretrained(
    "model", max_seq_length=256, dtype=torch.float32, load_in_4bit=False)
model = FastLanguageModel.get_peft_model(
    model, r=16, use_gradient_checkpointing="unsloth")
SFTTrainer(
    model=model, processing_class=tokenizer,
    train_dataset=load_dataset("json", data_files="chats.json")["train"],
    args=SFTConfig(
        "out", dataset_text_field="output", per_device_train_batch_size=2,
        gradient_accumulation_steps=4, max_steps=18, save_steps=6,
        optim="adamw_torch", dataset_num_proc=1, report_to="none")).train()
model.save_pretrained("adapter")
