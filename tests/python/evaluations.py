# SPDX-License-Identifier: Apache-2.0
"""A trainer whose decisions depend on its evaluations, alone and in lockstep.

The lead has the smallest share, so another worker evaluates. That one is lost
in the second evaluation, and from the fourth on the steps call ebsp.mean.
"""
import os
import signal
import sys
from collections import defaultdict
from pathlib import Path
from unittest import mock

import torch
from torch.nn import functional as F
from torch.utils.data import DataLoader

import ebsp.torch as ebsp
from common import passed
from lockstep import data, network

EPOCHS = 5


def is_alone():
    return not os.environ["EBSP_WORKER"]


def begin_evaluation(epoch):
    if is_alone():
        return
    with open("evaluated", "a") as file:
        print(epoch, file=file)
    if epoch == 1 and Path("evaluated").read_text().count("1") == 1:
        assert ebsp.rank() > 0
        os.kill(os.getpid(), signal.SIGKILL)
    if epoch >= 3:
        ebsp.mean(0.0)


def hugging_face(folder):
    import transformers

    import ebsp.transformers

    class Trainer(transformers.Trainer):
        """Gathers a metric of its own, as the trainers of TRL do."""

        def compute_loss(self, model, inputs, return_outputs=False, **_):
            output = model(inputs["x"])
            if not model.training:
                # The test of the cut comes here, too, but with gradients.
                if not (output.requires_grad or self.gathered["eval"]["size"]):
                    begin_evaluation(round(self.state.epoch) - 1)
                self.gathered["eval"]["size"].append(output.norm().item())
            loss = F.mse_loss(output, inputs["labels"])
            return (loss, {"output": output}) if return_outputs else loss

        def log(self, logs, *args):
            if "eval_loss" in logs:
                logs["eval_size"] = sum(self.gathered.pop("eval")["size"])
            super().log(logs, *args)

    samples = [{"x": x, "labels": y} for x, y in data(32)]
    trainer = Trainer(network(), transformers.TrainingArguments(
        folder, per_device_train_batch_size=8, num_train_epochs=2 * EPOCHS,
        learning_rate=0.01, adam_epsilon=1e-3, eval_strategy="epoch",
        save_strategy="no", use_cpu=True, remove_unused_columns=False,
        label_names=["labels"], metric_for_best_model="rising",
        greater_is_better=False, lr_scheduler_type="reduce_lr_on_plateau",
        lr_scheduler_kwargs={"patience": 1, "factor": 0.5}, disable_tqdm=True),
        train_dataset=samples, eval_dataset=samples[:20],
        compute_metrics=lambda x: {"mean": x.predictions.mean(),
                                   "rising": trainer.state.epoch},
        callbacks=[transformers.EarlyStoppingCallback(EPOCHS - 1)])
    trainer.gathered = defaultdict(lambda: defaultdict(list))
    ebsp.transformers.join(trainer)
    trainer.train()
    return [[log[key] for key in ("eval_loss", "eval_mean", "eval_size")]
            + [trainer.optimizer.param_groups[0]["lr"]]
            for log in trainer.state.log_history if "eval_loss" in log]


def lightning(folder):
    from lightning import LightningModule, Trainer
    from lightning.pytorch.callbacks import EarlyStopping
    from torchmetrics import MeanAbsoluteError

    import ebsp.lightning

    class Model(LightningModule):
        def __init__(self):
            super().__init__()
            self.net, self.error = network(), MeanAbsoluteError()
            self.outputs = []

        def training_step(self, batch):
            return F.mse_loss(self.net(batch[0]), batch[1])

        def validation_step(self, batch, number):
            if number == 0 and not self.trainer.sanity_checking:
                begin_evaluation(self.current_epoch)
            output = self.net(batch[0])
            self.outputs.append(output)
            self.error(output, batch[1])
            self.log("error", self.error)
            self.log("loss", F.mse_loss(output, batch[1]), on_step=True,
                     on_epoch=True)
            self.log("rising", float(self.current_epoch))

        def on_validation_epoch_end(self):
            self.log("mean", torch.cat(self.outputs).mean())
            self.outputs.clear()

        def on_train_epoch_end(self):
            seen.append([float(self.trainer.callback_metrics[name])
                         for name in ("loss", "error", "mean")]
                        + [self.optimizers().param_groups[0]["lr"]])

        def configure_optimizers(self):
            opt = torch.optim.AdamW(self.parameters(), 0.01, eps=1e-3)
            plateau = torch.optim.lr_scheduler.ReduceLROnPlateau(
                opt, factor=0.5, patience=1)
            return [opt], [{"scheduler": plateau, "monitor": "rising"}]

    seen = []
    Trainer(strategy="auto" if is_alone() else ebsp.lightning.Strategy(),
            accelerator="cpu", max_epochs=2 * EPOCHS, default_root_dir=folder,
            callbacks=[EarlyStopping("rising", patience=EPOCHS - 1)]).fit(
        Model(), DataLoader(data(32), 8, shuffle=True),
        DataLoader(data(20), 8))
    rows = (x.read_text().count("\n")
            for x in Path(folder).rglob("metrics.csv"))
    return seen + [[sum(rows)] * 4] * (ebsp.rank() == 0 or is_alone())


def train(folder):
    torch.manual_seed(3)
    return torch.tensor(globals()[sys.argv[1]](f"{folder}-{os.getpid()}"))


with mock.patch.dict(os.environ, EBSP_WORKER=""):
    alone = train("alone")
shared = train("shared")
assert len(shared) >= EPOCHS
torch.testing.assert_close(shared, alone[:len(shared)], rtol=0, atol=1e-5)
ebsp.mean(0.0)  # all have written their lines
assert sorted(Path("evaluated").read_text().split()) == list("01123344")
passed()
