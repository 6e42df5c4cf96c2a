# SPDX-License-Identifier: Apache-2.0
"""Runs a trainer alone and then in lockstep, and compares what it gives.

A case is a function of a folder for its files. It returns what must be equal.
Files "do-WHAT-RANK" order faults, as in lockstep_faults.py.
"""
import os
import signal
import sys
from pathlib import Path
from unittest import mock

import torch
from torch.nn import functional as F
from torch.utils.data import DataLoader, DistributedSampler, RandomSampler

import ebsp.torch
from common import passed, wait_for, wait_until
from lockstep import data, network
from lockstep_faults import await_newcomer, is_due


def accumulate(usual):
    return 1 if "singly" in sys.argv else usual


def count_in_log(words):
    return Path("run/log").read_text().count(words)


def fall_silent():
    """Stops this worker's agent until the run has cut it off, as `freeze` of
    hold.bash does."""
    agent = os.getpid()
    while "\0worker\0" not in Path(f"/proc/{agent}/cmdline").read_text():
        agent = int(Path(f"/proc/{agent}/stat").read_text().split()[3])
    mark = Path(os.environ["EBSP_TEST_HOLD"], f"silent.{agent}")
    os.kill(agent, signal.SIGSTOP)
    mark.touch()
    wait_until(lambda: count_in_log(f"cut rank={ebsp.rank()}"))
    mark.unlink()
    os.kill(agent, signal.SIGCONT)


def await_returns():
    """Otherwise the short training would end without those that were silent.
    """
    for rank in range(3):
        was_silent = count_in_log(f"cut rank={rank} host=local: no sign")
        if was_silent and rank != ebsp.rank():
            wait_until(lambda: count_in_log(f"rank={rank} waits to enter"))


def after_step():
    if "silences" in sys.argv and os.environ["EBSP_WORKER"]:
        await_returns()
    if is_due("await"):
        await_newcomer()
    if is_due("pause"):
        Path("paused").touch()
        wait_for("go")


def after_epoch():
    """A worker that dies here leaves no samples behind."""
    if is_due("die"):
        os.kill(os.getpid(), signal.SIGKILL)


def in_pass():
    """A worker that is lost here leaves its part of a window behind."""
    if not os.environ["EBSP_WORKER"] or "EBSP_PROOF" in os.environ:
        return
    if is_due("crash"):
        os.kill(os.getpid(), signal.SIGKILL)
    if is_due("silence"):
        fall_silent()


def make_trainer(folder):
    """LoRA on texts of unequal lengths. The last mini-batch has one text."""
    import peft
    import transformers

    import ebsp.transformers

    class Counts(transformers.TrainerCallback):
        def __init__(self):
            self.seen = [0, 0]

        def on_epoch_begin(self, *args, **options):
            self.seen[0] += 1

        def on_step_end(self, *args, **options):
            self.seen[1] += 1
            after_step()

        def on_epoch_end(self, *args, **options):
            after_epoch()

    model = transformers.LlamaForCausalLM(transformers.LlamaConfig(
        vocab_size=30, hidden_size=16, intermediate_size=16,
        num_hidden_layers=1, num_attention_heads=2))
    model = peft.get_peft_model(model, peft.LoraConfig(task_type="CAUSAL_LM"))
    model.get_input_embeddings().register_forward_hook(
        lambda module, *_: in_pass() if module.training else None)
    texts = [{"input_ids": x, "labels": x.masked_fill(
        torch.arange(9) > torch.randint(1, 9, ()), -100)}
        for x in torch.randint(30, (57, 9))]
    trainer = transformers.Trainer(model, transformers.TrainingArguments(
        folder, per_device_train_batch_size=8, num_train_epochs=3,
        gradient_accumulation_steps=accumulate(3),
        learning_rate=0.02, adam_epsilon=1e-3,
        logging_steps=2, eval_strategy="epoch", save_steps=4, use_cpu=True,
        include_num_input_tokens_seen="all", disable_tqdm=False),
        train_dataset=texts, eval_dataset=texts[:8], callbacks=[Counts()])
    ebsp.transformers.join(trainer)
    return trainer


def describe(trainer):
    logs = [log[key] for log in trainer.state.log_history for key in (
        "loss", "eval_loss", "grad_norm", "step", "total_flos",
        "num_input_tokens_seen", "learning_rate", "epoch", "train_loss")
        if key in log]
    counts = [getattr(x, "seen", [0, 0])
              for x in trainer.callback_handler.callbacks]
    return [*trainer.model.parameters(), *map(torch.tensor, (logs, counts))]


def hugging_face(folder):
    trainer = make_trainer(folder)
    trainer.train()
    trainer.save_model()
    return describe(trainer)


def hugging_face_unprepared(folder):
    """Unlike a loader of accelerate, this one begins as soon as iter() is
    called."""
    trainer = make_trainer(folder)
    trainer.get_train_dataloader = lambda: DataLoader(
        trainer.train_dataset, 8, shuffle=True)
    trainer.train()
    return describe(trainer)


def hugging_face_resumed(folder):
    """The checkpoint is in the middle of the second epoch."""
    trainer = make_trainer(folder)
    checkpoint = Path(f"alone-{os.getpid()}", "checkpoint-4")
    trainer.train(str(checkpoint) if checkpoint.exists() else None)
    return list(trainer.model.parameters())


def hugging_face_by_length(folder):
    """The samplers that sort texts by their lengths. The mini-batches of
    batch_rebalance differ in size, and it repeats texts in the last step."""
    import transformers

    import ebsp.transformers

    def pad(rows):
        labels = torch.nn.utils.rnn.pad_sequence(
            [row["input_ids"] for row in rows], True, -100)
        return {"input_ids": labels.clamp(min=0), "labels": labels}

    texts = [{"input_ids": torch.randint(30, (2 + int(n),))}
             for n in torch.empty(50).log_normal_(2, 0.8)]
    weights = []
    for strategy in "batch_rebalance", "group_by_length":
        torch.manual_seed(3)
        model = transformers.LlamaForCausalLM(transformers.LlamaConfig(
            vocab_size=30, hidden_size=16, intermediate_size=16,
            num_hidden_layers=1, num_attention_heads=2))
        trainer = transformers.Trainer(model, transformers.TrainingArguments(
            f"{folder}/{strategy}", train_sampling_strategy=strategy,
            per_device_train_batch_size=4, gradient_accumulation_steps=3,
            num_train_epochs=3, learning_rate=0.01, adam_epsilon=1e-3,
            use_cpu=True, disable_tqdm=True), pad, texts)
        ebsp.transformers.join(trainer)
        trainer.train()
        weights += model.parameters()
    return weights


def make_loader():
    samples = data(65)
    # A successor of the lead would shuffle with its own generator.
    order = (DistributedSampler(samples, 1, 0) if "disturbed" in sys.argv
             else RandomSampler(samples))
    return DataLoader(samples, 16, sampler=order)


def accelerate(folder):
    from accelerate import Accelerator

    accelerator = Accelerator(gradient_accumulation_steps=2, cpu=True)
    model = network()
    opt = torch.optim.AdamW(model.parameters(), 0.01, eps=1e-3)
    model, opt, loader, schedule = accelerator.prepare(
        model, opt, make_loader(),
        torch.optim.lr_scheduler.StepLR(opt, 2, 0.8))
    loader = ebsp.torch.join(model, opt, loader)
    for epoch in range(5):
        for x, y in loader:
            with accelerator.accumulate(model):
                in_pass()
                accelerator.backward(F.mse_loss(model(x), y))
                opt.step()
                schedule.step()
                opt.zero_grad()
            if accelerator.sync_gradients:
                after_step()
        after_epoch()
    accelerator.save_state(folder)
    assert accelerator.save_iteration == 1, "a worker has not counted it"
    return list(model.parameters())


def lightning(folder):
    from lightning import Callback, LightningModule, Trainer

    import ebsp.lightning

    class History(Callback):
        def __init__(self):
            self.seen = []

        def state_dict(self):
            return {"seen": list(self.seen)}

        def load_state_dict(self, state):
            self.seen = list(state["seen"])

        def on_train_batch_end(self, trainer, module, output, batch, number):
            self.seen += [number, trainer.current_epoch, trainer.global_step]
            after_step()

        def on_train_epoch_end(self, trainer, module):
            self.seen += [float(trainer.callback_metrics[name])
                          for name in ("loss_epoch", "val_loss")]
            after_epoch()

    class Model(LightningModule):
        def __init__(self):
            super().__init__()
            self.net = network()

        def training_step(self, batch):
            loss = F.mse_loss(self.net(batch[0]), batch[1])
            self.log("loss", loss, on_epoch=True)
            in_pass()
            return loss

        def validation_step(self, batch):
            self.log("val_loss", F.mse_loss(self.net(batch[0]), batch[1]))

        def configure_optimizers(self):
            opt = torch.optim.AdamW(self.parameters(), 0.01, eps=1e-3)
            cosine = torch.optim.lr_scheduler.CosineAnnealingLR(
                opt, self.trainer.estimated_stepping_batches)
            return [opt], [{"scheduler": cosine, "interval": "step"}]

    model, history = Model(), History()
    is_alone = not os.environ["EBSP_WORKER"]
    trainer = Trainer(
        strategy="auto" if is_alone else ebsp.lightning.Strategy(),
        accelerator="cpu", max_epochs=4, accumulate_grad_batches=accumulate(2),
        gradient_clip_val=0.5, default_root_dir=folder, log_every_n_steps=1,
        enable_progress_bar=False, callbacks=[history])
    trainer.fit(model, make_loader(), DataLoader(data(), 16))
    return [*model.parameters(), torch.tensor(history.seen)]


def lightning_coupled(folder):
    """The loss of a share depends on the other shares: by its divisor, and
    unless it is plain, by their rows. The loader cuts mini-batches ahead."""
    from lightning import LightningModule, Trainer

    import ebsp.lightning

    class Model(LightningModule):
        def __init__(self):
            super().__init__()
            self.net = network()

        def training_step(self, batch):
            scores = self.net(batch[0])
            labels = (batch[1][:, 0] > 0).long()
            loss = F.cross_entropy(
                scores, labels.masked_fill(batch[1][:, 1] > 0.5, -100))
            if "plain" not in sys.argv:
                rows = self.all_gather(scores, sync_grads=True).view(-1, 2)
                loss = loss + (rows @ rows.T).logsumexp(1).mean()
            in_pass()
            return loss

        def on_train_batch_end(self, *args):
            after_step()

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), 0.1)

    model, is_alone = Model(), not os.environ["EBSP_WORKER"]
    Trainer(strategy="auto" if is_alone else ebsp.lightning.Strategy(),
            accelerator="cpu", max_epochs=3, default_root_dir=folder,
            enable_progress_bar=False
            ).fit(model, DataLoader(data(128), 16, num_workers=1))
    return list(model.parameters())


def train(folder):
    torch.manual_seed(3)
    found = [x.detach().clone() for x in globals()[sys.argv[1]](folder)]
    return found, sorted(x.relative_to(folder) for x in Path(folder).rglob("*")
                         if x.is_file() and "tfevents" not in x.name)


def compare():
    rank = ebsp.rank()
    with mock.patch.dict(os.environ, EBSP_WORKER=""):
        alone, files_alone = train(f"alone-{os.getpid()}")
    is_disturbed = "disturbed" in sys.argv
    shared, files = train("shared" if is_disturbed else f"shared-{rank}")
    errors = [(a - b).abs().max().item() for a, b in zip(alone, shared)]
    worst = max(errors)
    print(f"largest difference {worst:.2g}")
    assert len(alone) == len(shared) and worst < 1e-5, errors
    if "silences" in sys.argv and not ebsp.evaluates():
        pass  # the lead may still be writing
    elif is_disturbed:  # each start of Lightning has a folder of its own
        assert {x.name for x in files} == {x.name for x in files_alone}, files
    elif not ebsp.evaluates():
        assert not files, files
    elif "resumed" not in sys.argv[1]:
        assert files and files == files_alone, files
    passed()


def agree():
    """After local steps all workers end with one model."""
    shared, _ = train(f"shared-{ebsp.rank()}")
    if sys.argv[1] == "hugging_face":  # it logs the norm of its own gradient
        del shared[-2]
    Path(f"model-{ebsp.rank()}").write_text(str([x.tolist() for x in shared]))
    passed()


if __name__ == "__main__":
    if "local" in sys.argv:
        agree()
    elif "EBSP_PROOF" in os.environ:
        train("saved")
    else:
        compare()
