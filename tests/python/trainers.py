# SPDX-License-Identifier: Apache-2.0
"""Runs a trainer alone and then in lockstep, and compares what it gives.

A case is a function of a folder for its files. It returns what must be equal.
"""
import os
import sys
from pathlib import Path
from unittest import mock

import torch
from torch.nn import functional as F
from torch.utils.data import DataLoader

import ebsp.torch
from common import passed, refused, wait_for
from lockstep import data, network


def make_trainer(folder):
    """LoRA on texts of unequal lengths. The last mini-batch has one text."""
    import peft
    import transformers

    import ebsp.transformers

    model = transformers.LlamaForCausalLM(transformers.LlamaConfig(
        vocab_size=30, hidden_size=16, intermediate_size=16,
        num_hidden_layers=1, num_attention_heads=2))
    model = peft.get_peft_model(model, peft.LoraConfig(task_type="CAUSAL_LM"))
    texts = [{"input_ids": x, "labels": x.masked_fill(
        torch.arange(9) > torch.randint(1, 9, ()), -100)}
        for x in torch.randint(30, (57, 9))]
    trainer = transformers.Trainer(model, transformers.TrainingArguments(
        folder, per_device_train_batch_size=8, gradient_accumulation_steps=3,
        num_train_epochs=3, learning_rate=0.02, adam_epsilon=1e-3,
        logging_steps=2, eval_strategy="epoch", save_steps=4, use_cpu=True,
        include_num_input_tokens_seen="all", disable_tqdm=True),
        train_dataset=texts, eval_dataset=texts[:8])
    ebsp.transformers.join(trainer)
    return trainer


def describe(trainer):
    logs = [log[key] for log in trainer.state.log_history for key in (
        "loss", "eval_loss", "grad_norm", "step", "total_flos",
        "num_input_tokens_seen") if key in log]
    return [*trainer.model.parameters(), torch.tensor(logs)]


def hugging_face(folder):
    trainer = make_trainer(folder)
    trainer.train()
    trainer.save_model()
    return describe(trainer)


def hugging_face_resumed(folder):
    """The checkpoint is in the middle of the second epoch."""
    trainer = make_trainer(folder)
    checkpoint = Path(folder.replace("shared", "alone"), "checkpoint-4")
    trainer.train(str(checkpoint) if checkpoint.exists() else None)
    return list(trainer.model.parameters())


def lose_worker(folder):
    """Worker 1 dies, and the other one waits for its replacement's refusal."""
    import transformers

    class Faults(transformers.TrainerCallback):
        def on_step_end(self, args, state, control, **options):
            if ebsp.rank() == 1 and state.global_step == 2:
                os._exit(1)
            if state.global_step == 4:
                wait_for("refused")

    trainer = make_trainer(folder)
    trainer.add_callback(Faults())
    if Path(f"started-{ebsp.rank()}").exists():
        with refused("cannot enter a run.*resume_from_checkpoint"):
            trainer.train()
        Path("refused").touch()
        return
    Path(f"started-{ebsp.rank()}").touch()
    assert trainer.train().global_step == 9
    passed()


def accelerate(folder):
    from accelerate import Accelerator

    accelerator = Accelerator(gradient_accumulation_steps=2, cpu=True)
    model = network()
    opt = torch.optim.AdamW(model.parameters(), 0.01, eps=1e-3)
    model, opt, loader, schedule = accelerator.prepare(
        model, opt, DataLoader(data(65), 16, True),
        torch.optim.lr_scheduler.StepLR(opt, 2, 0.8))
    loader = ebsp.torch.join(model, opt, loader)
    for epoch in range(4):
        for x, y in loader:
            with accelerator.accumulate(model):
                accelerator.backward(F.mse_loss(model(x), y))
                opt.step()
                schedule.step()
                opt.zero_grad()
    accelerator.save_state(folder)
    return list(model.parameters())


def lightning(folder):
    from lightning import LightningModule, Trainer

    import ebsp.lightning

    class Model(LightningModule):
        def __init__(self):
            super().__init__()
            self.net = network()

        def training_step(self, batch):
            loss = F.mse_loss(self.net(batch[0]), batch[1])
            self.log("loss", loss, on_epoch=True)
            return loss

        def validation_step(self, batch):
            self.log("val_loss", F.mse_loss(self.net(batch[0]), batch[1]))

        def configure_optimizers(self):
            opt = torch.optim.AdamW(self.parameters(), 0.01, eps=1e-3)
            cosine = torch.optim.lr_scheduler.CosineAnnealingLR(
                opt, self.trainer.estimated_stepping_batches)
            return [opt], [{"scheduler": cosine, "interval": "step"}]

    model = Model()
    trainer = Trainer(
        strategy=ebsp.lightning.Strategy() if ebsp.workers() > 1 else "auto",
        accelerator="cpu", max_epochs=4, accumulate_grad_batches=2,
        gradient_clip_val=0.5, default_root_dir=folder, log_every_n_steps=1,
        enable_progress_bar=False)
    trainer.fit(model, DataLoader(data(65), 16, True), DataLoader(data(), 16))
    return [*model.parameters(), torch.tensor(trainer.global_step),
            *map(trainer.callback_metrics.get, ("loss_epoch", "val_loss"))]


def train(folder):
    torch.manual_seed(3)
    found = [x.detach().clone() for x in globals()[sys.argv[1]](folder)]
    return found, sorted(x.relative_to(folder) for x in Path(folder).rglob("*")
                         if x.is_file() and "tfevents" not in x.name)


def compare():
    rank = ebsp.rank()
    with mock.patch.dict(os.environ, EBSP_WORKER=""):
        alone, files_alone = train(f"alone-{rank}")
    shared, files = train(f"shared-{rank}")
    worst = max((a - b).abs().max().item() for a, b in zip(alone, shared))
    print(f"largest difference {worst:.2g}")
    assert len(alone) == len(shared) and worst < 1e-5, worst
    if not ebsp.evaluates():
        assert not files, files
    elif "resumed" not in sys.argv[1]:
        assert files and files == files_alone, files
    passed()


if __name__ == "__main__":
    if sys.argv[1] == "lose_worker":
        lose_worker("trained")
    else:
        compare()
