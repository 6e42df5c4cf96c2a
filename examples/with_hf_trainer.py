# SPDX-License-Identifier: Apache-2.0
"""The Trainer of Hugging Face as a worker: a tiny GPT-2 learns to count.

    python3 with_hf_trainer.py
    ebsp run -n 2 -- python3 with_hf_trainer.py

This is only for policies other than balance and auto. Under those two a script
with this Trainer stays as it is.

The Trainer finds the end of an epoch by counting mini-batches, but a worker
gets only some of them. So it is given all epochs as one.
"""
import torch
import transformers
from torch.utils.data import DataLoader

import ebsp.torch as ebsp

EPOCHS, BATCH, TOKENS = 3, 16, 32


class StopAfterOnePass(transformers.TrainerCallback):
    def on_epoch_end(self, args, state, control, **kwargs):
        control.should_training_stop = True


def main():
    torch.manual_seed(0)  # all workers make the same data
    rows = (torch.randint(TOKENS, (576, 1)) + torch.arange(8)) % TOKENS
    train = [{"input_ids": row, "labels": row} for row in rows[64:]]
    model = transformers.GPT2LMHeadModel(transformers.GPT2Config(
        vocab_size=TOKENS, n_positions=8, n_embd=32, n_layer=1, n_head=2,
        bos_token_id=0, eos_token_id=0))
    loader = DataLoader(train, BATCH, shuffle=True)
    args = transformers.TrainingArguments(
        "trainer-output", max_steps=EPOCHS * len(loader), save_strategy="no",
        report_to="none", disable_tqdm=True)
    model.to(args.device)
    opt = torch.optim.AdamW(model.parameters(), lr=0.01)
    schedule = transformers.get_linear_schedule_with_warmup(
        opt, 4, args.max_steps)
    loader = ebsp.join(model, opt, loader, epochs=EPOCHS, schedule=schedule)

    class Trainer(transformers.Trainer):
        def get_train_dataloader(self):
            return (batch for _ in range(EPOCHS) for batch in loader)

    Trainer(model, args, optimizers=(opt, schedule),
            callbacks=[StopAfterOnePass]).train()
    if ebsp.evaluates():
        test = rows[:64].to(args.device)
        loss = model.eval()(test, labels=test).loss.item()
        print(f"loss {loss:.4f}")
        ebsp.tell(test_loss=loss)


if __name__ == "__main__":
    main()
