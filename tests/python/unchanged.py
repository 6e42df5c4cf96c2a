# SPDX-License-Identifier: Apache-2.0
"""Trainers whose script does not know ebsp.

    unchanged.py CASE [ARGUMENT]

Alone a case saves what it gives. In a run it compares with that, and makes
sure that it has computed only a share of the mini-batches. With a file
"crash-RANK-N" that worker dies in pass N of its training.
"""
import contextlib
import importlib
import os
import signal
import subprocess
import sys
import traceback
from pathlib import Path

import torch
from torch.nn import functional as F
from torch.utils.data import DataLoader

RANK = os.environ.get("EBSP_RANK")
IS_COUPLED = "COUPLED" in os.environ  # the loss, so that a cut changes it
sizes = []  # of the mini-batches that this process has trained on
passes = []  # one for each call of the model, whatever its mode


class Network(torch.nn.Linear):
    def __init__(self):
        super().__init__(4, 1)

    def forward(self, x, labels):
        if self.training and torch.is_grad_enabled():
            sizes.append(len(x))
            if Path(f"crash-{RANK}-{len(sizes)}").exists() and not is_trial():
                os.kill(os.getpid(), signal.SIGKILL)
        passes.append(None)
        y = super().forward(x)
        if IS_COUPLED:
            y = y - y.mean() / 2
        return {"loss": F.mse_loss(y, labels)}


def is_trial():
    """Whether this pass belongs to the test of the cut."""
    return any(x.filename.endswith("/exact.py")
               for x in traceback.extract_stack())


def samples():
    return [{"x": x, "labels": x[:1] * 2} for x in torch.randn(40, 4)]


def hugging_face():
    import transformers

    class Subclass(transformers.Trainer):
        def train(self):
            return super().train()

        def compute_loss(self, *args, **options):
            self.state.n_passes = len(passes)  # which ebsp cannot merge
            return super().compute_loss(*args, **options)

    trainer = Subclass(Network(), transformers.TrainingArguments(
        f"out-{RANK}", per_device_train_batch_size=8, num_train_epochs=2,
        gradient_accumulation_steps=1 if IS_COUPLED else 2, optim="sgd",
        learning_rate=0.1, logging_steps=2,
        eval_strategy="epoch", eval_on_start=True,
        use_cpu=True, report_to=[]),
        train_dataset=samples(), eval_dataset=samples())
    trainer.evaluate()
    trainer.train()
    trainer.accelerator.check_trigger()  # so that all workers go on
    logs = [log[key] for log in trainer.state.log_history for key in (
        "loss", "eval_loss", "grad_norm", "epoch", "train_loss") if key in log]
    if RANK == "1" and not hasattr(trainer, "_get_num_items_in_batch"):
        # An older Trainer skips passes, and only the lead knows all losses.
        logs = torch.load("alone")[-1].tolist()
    return [*trainer.model.parameters(), torch.tensor(logs)]


def lightning(name):
    package = importlib.import_module(name)

    class Module(package.LightningModule):
        def __init__(self):
            super().__init__()
            self.net, self.gathered = Network(), []

        def training_step(self, batch):
            if self.training and not IS_COUPLED:  # so the shares are 6 and 2
                self.gathered.append(self.all_gather(batch["x"]))
            return self.net(**batch)["loss"]

        def validation_step(self, batch):
            self.log("val_loss", self.net(**batch)["loss"])

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), 0.1)

    strategy, devices = ("ddp", 2) if "WITH_DDP" in os.environ else ("auto", 1)
    if "WITH_LINE" in os.environ:
        strategy = importlib.import_module("ebsp.lightning").Strategy()
    module, held_out = Module(), DataLoader(samples(), 8)
    trainer = package.Trainer(strategy=strategy, devices=devices,
                              accelerator="cpu", max_epochs=2,
                              default_root_dir=f"out-{RANK}")
    trainer.validate(module, held_out)
    trainer.fit(module, DataLoader(samples(), 8, shuffle=True), held_out)
    fabric = sys.modules[name if name == "lightning" else "lightning_fabric"]
    fabric.Fabric(accelerator="cpu").barrier()  # so that all workers go on
    assert len(passes) <= 5 + 2 + 2 * (5 + 5)  # with its validations
    return [*module.parameters(), trainer.callback_metrics["val_loss"],
            *module.gathered]


def loop(prepare, backward, around=contextlib.nullcontext):
    """The loader that is read first only evaluates."""
    model = Network()
    model, opt, held_out, loader = prepare(
        model, torch.optim.SGD(model.parameters(), 0.1),
        DataLoader(samples(), 8), DataLoader(samples(), 8, shuffle=True))
    losses = []
    for _ in range(2):
        model.eval()
        losses += [model(**batch)["loss"] for batch in held_out]
        model.train()
        for batch in loader:
            with around(model):
                backward(model(**batch)["loss"])
                opt.step()
                opt.zero_grad()
    child = "import os, sys; sys.exit('EBSP_HOOK' in os.environ)"
    subprocess.run([sys.executable, "-c", child], check=True)
    return [*model.parameters(), *losses]


def accelerate():
    from accelerate import Accelerator

    accelerator = Accelerator(cpu=True)
    return loop(accelerator.prepare, accelerator.backward)


def accumulating():
    """It logs as the scripts of diffusers do."""
    from accelerate import Accelerator

    accelerator = Accelerator(cpu=True, gradient_accumulation_steps=2)

    def backward(loss):
        accelerator.backward(loss)
        accelerator.log({"loss": accelerator.gather(loss).mean().item()})

    return loop(accelerator.prepare, backward, accelerator.accumulate)


def counts():
    """Each sum is divided by a count of all processes, and multiplied by
    their number: by a copy, and by the number itself at either place."""
    from accelerate import Accelerator

    own, model = Accelerator(cpu=True), torch.nn.Linear(4, 1)
    copied = own.num_processes
    model, opt, loader = own.prepare(
        model, torch.optim.SGD(model.parameters(), 0.1),
        DataLoader(samples(), 8))
    for step, batch in enumerate(loader):
        has_label = batch["labels"] > -1
        loss = ((model(batch["x"]) - 1).square() * has_label).sum()
        n = [own.gather(has_label.sum()).sum().item(),
             own.reduce(has_label.sum(), "sum")][step % 2]
        if step < 3:
            loss = loss * copied / n
        elif step == 3:
            loss = loss * own.num_processes / n
        else:
            loss = loss / n * own.num_processes
        whole = own.gather(model(batch["x"])).sin().mean()  # needs no factor
        own.backward(loss + whole * own.num_processes)
        opt.step()
        opt.zero_grad()
    return list(model.parameters())


def fabric():
    from lightning import Fabric

    own, models, means = Fabric(accelerator="cpu"), [], []

    def prepare(model, opt, held_out, loader):
        models.append(model)
        if "WITH_LINE" in os.environ:
            loader = importlib.import_module("ebsp.torch").join(model, opt,
                                                                loader)
        return *own.setup(model, opt), *own.setup_dataloaders(held_out, loader)

    def backward(loss):
        """Rank 0 leaves its model in another mode than the rest."""
        own.backward(loss)
        models[0].train(own.global_rank != 0)
        own.barrier()
        means.append(own.all_reduce(loss))
        own.log("loss", means[-1])
        models[0].train()

    found = loop(prepare, backward) + means
    assert (own.global_rank == 0) == (RANK != "1")
    assert own.broadcast(RANK) != "1"
    own.save(f"saved-{RANK}", {"found": found})
    return found


def resting():
    """Worker 1 runs the lines after the loop only when the lead has ended."""
    from lightning import Fabric

    own = Fabric(accelerator="cpu")

    def prepare(model, opt, held_out, loader):
        return *own.setup(model, opt), *own.setup_dataloaders(held_out, loader)

    def backward(loss):
        own.backward(loss)
        own.log("loss", loss)

    found = loop(prepare, backward)[:2]  # the parameters
    is_lead = RANK != "1"
    for n in range(2):
        given = torch.tensor([n if is_lead else -1])
        found.append(own.broadcast(given).clone())
        given += 10
    assert own.broadcast({"is_lead": is_lead}) == {"is_lead": True}
    return found


if __name__ == "__main__":
    torch.manual_seed(3)
    found = [x.detach() for x in globals()[sys.argv[1]](*sys.argv[2:])]
    if RANK is None:
        torch.save(found, "alone")
    else:
        torch.testing.assert_close(found, torch.load("alone"))
        assert sum(sizes) < 80 or IS_COUPLED, sizes
        Path(f"passed-{RANK}").touch()
