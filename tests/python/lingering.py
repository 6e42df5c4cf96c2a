# SPDX-License-Identifier: Apache-2.0
"""Loops in which worker 1 stays outside of its steps until $GATE exists.

    lingering.py FOLDER CASE

$PLACE says where: "start", "evaluation", "saving" or "end".  With $LEAD_GATE
the lead stays after its first epoch until that exists.
"""
import os
import time

import torch
from own_loops import EPOCHS, X, Y, load, run
from torch import nn
from torch.nn import functional as F
from torch.utils.data import DataLoader

# ebsp would wait for a worker of a script that visibly asks for its rank.
IS_SLOW = os.getenv("EBSP_" + "RANK") == "1"


def linger(place):
    gate = (os.getenv("PLACE") == place and os.environ["GATE"] if IS_SLOW
            else place == "evaluation" and os.getenv("LEAD_GATE"))
    if os.getenv("LEAD_GATE"):
        print(f"is at its {place}", flush=True)
    while gate and not os.path.exists(gate):
        time.sleep(0.01)


def accumulating(n=4, pause=0):
    """Only the lead draws a random number after an epoch, and thus changes the
    order of the next. A step may span two epochs. With a small eps, BatchNorm
    on two samples would amplify rounding."""
    linger("start")
    model = nn.Sequential(nn.Linear(4, 8), nn.BatchNorm1d(8, eps=0.5),
                          nn.Dropout(0.2), nn.Tanh(), nn.Linear(8, 3))
    opt = torch.optim.SGD(model.parameters(), 0.05, 0.5)
    loader, seen, scores = load(), 0, []
    for _ in range(EPOCHS):
        model.train()
        for x, y in loader:
            time.sleep(pause)
            (F.cross_entropy(model(x), y) / n).backward()
            if (seen := seen + 1) % n == 0:
                opt.step()
                opt.zero_grad()
                if seen == 12:
                    linger("saving")
        model.eval()
        with torch.no_grad():
            scores.append(model(X).mean())
        torch.rand(int(not IS_SLOW))
        linger("evaluation")
    linger("end")
    return [*model.state_dict().values(), *scores]


def distilling():
    """Each epoch has the model of the last one as its teacher. With HIDDEN it
    is in a data set, where no state looks for it."""
    model = nn.Linear(4, 3)
    opt = torch.optim.SGD(model.parameters(), 0.1)
    for _ in range(EPOCHS):
        teacher = (torch.utils.data.TensorDataset if os.getenv("HIDDEN")
                   else torch.clone)(model.weight.detach().clone())
        for i, (x, y) in enumerate(zip(X[:48].split(2), Y.split(2)), 1):
            weights = torch.vstack(list(teacher[:]))
            F.cross_entropy(model(x) + x @ weights.T, y).backward()
            if i % 4 == 0:
                opt.step()
                opt.zero_grad()
        linger("evaluation")
    return model.parameters()


def single():
    return accumulating(1)


def pausing():
    """A replay takes as long as the training."""
    return accumulating(pause=0.05)


class Irregular(nn.Linear):
    """No rule gives the size of its second output. It is slow in worker 1."""

    def forward(self, x):
        time.sleep(0.05 * IS_SLOW)
        return super().forward(x), x.new_zeros(x.shape[1] * 7919 % 101)


def irregular(n=4):
    model = Irregular(4, 1)
    opt = torch.optim.SGD(model.parameters(), 0.01)
    for i, length in enumerate(torch.randperm(160).tolist(), 1):
        model(X[0].expand(1, length + 1, 4))[0].square().mean().backward()
        if i % n == 0:
            opt.step()
            opt.zero_grad()
    return model.parameters()


def irregular_single():
    return irregular(1)


def make_samples():
    return [{"x": x, "labels": y} for x, y in zip(X[:48], Y)]


class Model(nn.Sequential):
    def __init__(self):
        super().__init__(nn.Linear(4, 3), nn.BatchNorm1d(3, eps=0.5))

    def forward(self, x, labels):
        return {"loss": F.cross_entropy(super().forward(x), labels)}


def hugging_face():
    import transformers

    class Lingers(transformers.TrainerCallback):
        def on_epoch_end(self, *args, **options):
            linger("evaluation")

    trainer = transformers.Trainer(
        model := Model(), transformers.TrainingArguments(
            "trainer", num_train_epochs=EPOCHS, per_device_train_batch_size=2,
            gradient_accumulation_steps=4, optim="sgd", learning_rate=0.1,
            eval_strategy="epoch", save_strategy="no", logging_steps=5,
            report_to=[], disable_tqdm=True, use_cpu=True),
        train_dataset=make_samples(), eval_dataset=make_samples(),
        callbacks=[Lingers])
    trainer.train()
    return [*model.state_dict().values(), torch.tensor([
        x.get("loss") or x.get("eval_loss") or x["train_loss"]
        for x in trainer.state.log_history])]


def lightning():
    from lightning import LightningModule, Trainer

    class Lingers(LightningModule):
        def training_step(self, batch):
            return self.model(**batch)

        def on_train_epoch_end(self):
            linger("evaluation")

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), 0.1, 0.5)

    module = Lingers()
    module.model = Model()
    Trainer(max_epochs=EPOCHS, accumulate_grad_batches=4, logger=False,
            enable_checkpointing=False, enable_progress_bar=False
            ).fit(module, DataLoader(make_samples(), 2, shuffle=True))
    return module.state_dict().values()


run(globals())
