# SPDX-License-Identifier: Apache-2.0
"""The Hugging Face Trainer teaches a tiny GPT-2 to count.

    python3 trainer.py
    ebsp run -n 2 -- python3 trainer.py

The script knows nothing of ebsp. Both commands log the same losses.
"""
import torch
import transformers

TOKENS = 32

transformers.set_seed(0)  # all workers make the same data
rows = (torch.randint(TOKENS, (512, 1)) + torch.arange(8)) % TOKENS
model = transformers.GPT2LMHeadModel(transformers.GPT2Config(
    vocab_size=TOKENS, n_positions=8, n_embd=32, n_layer=1, n_head=2,
    attn_pdrop=0.0, embd_pdrop=0.0, resid_pdrop=0.0, bos_token_id=0,
    eos_token_id=0))
args = transformers.TrainingArguments(
    "counter", per_device_train_batch_size=32, num_train_epochs=2,
    learning_rate=0.01, logging_strategy="epoch", disable_tqdm=True)
trainer = transformers.Trainer(
    model, args, train_dataset=[{"input_ids": x, "labels": x} for x in rows])
trainer.train()
trainer.save_model()  # into counter/
