# SPDX-License-Identifier: Apache-2.0
"""rescued.py LOOP STEPS PLACE: trains three epochs of four steps, in which the
order of the samples matters. After so many steps it waits at that place, until
the file `go` exists. Its last lines write the weights to `final`."""
import importlib
import os
import sys
from pathlib import Path

import numpy as np

from common import wait_for

LOOP, STEPS, PLACE = sys.argv[1], int(sys.argv[2]), sys.argv[3]
ebsp = importlib.import_module("ebsp" if LOOP == "arrays" else "ebsp.torch")
SIGNS = Path(os.environ["BATS_TEST_TMPDIR"])  # the script may run in a copy
EPOCHS, N, BATCH = 3, 32, 8
X = np.random.default_rng(1).normal(size=(N, 3)).astype("f4")
Y = X @ np.float32([1, -2, 3])


def come_to(place):
    if (ebsp.steps(), place) == (STEPS, PLACE) and not (SIGNS / "go").exists():
        (SIGNS / f"waits-{os.environ['EBSP_RANK']}").touch()
        wait_for(SIGNS / "go")


def arrays():
    """The kept generator draws before the exchange."""
    w, speed = np.zeros(3, "f4"), np.zeros(3, "f4")
    kept = {"noise": np.random.default_rng(2)}
    batches = ebsp.join({"w": w}, N, batch=BATCH, keep=[speed, kept])
    for _ in range(EPOCHS):
        for i in batches:
            targets = Y[i] + kept["noise"].normal()
            g = X[i].T @ (X[i] @ w - targets) / len(i)
            come_to("pass")
            ebsp.combine({"w": g})
            speed[:] = speed / 2 + g
            w -= speed / 20
            ebsp.step()
    return w


def make_model():
    import torch
    torch.manual_seed(0)
    return torch, torch.nn.Linear(3, 1, bias=False)


def plain(accumulates=1):
    """The scheduler steps behind a call."""
    torch, model = make_model()
    opt = torch.optim.Adam(model.parameters(), 0.1)
    schedule = torch.optim.lr_scheduler.ExponentialLR(opt, 0.9)
    loader = ebsp.join(model, opt, torch.utils.data.DataLoader(
        list(zip(X, Y)), BATCH // accumulates, shuffle=True))
    for _ in range(EPOCHS):
        come_to("epoch")
        first, batches = ebsp.position() + 1, iter(loader)
        come_to("start")
        for n, (x, y) in enumerate(batches, first):
            loss = (model(x)[:, 0] - y).square().mean()
            if n % accumulates == 0:
                come_to("pass")
            loss.backward()
            if n % accumulates == 0:
                opt.step()
                opt.zero_grad()
                come_to("mean")
                ebsp.mean(loss.item())
                schedule.step()
    return model.weight


def accumulated():
    return plain(2)


def adversarial():
    """The second optimizer's exchange follows the first one's step."""
    torch, model = make_model()
    other = torch.nn.Linear(3, 1)
    opts = [torch.optim.SGD(x.parameters(), 0.1) for x in (model, other)]
    loader = ebsp.join([model, other], opts, torch.utils.data.DataLoader(
        list(zip(X, Y)), BATCH))
    for _ in range(EPOCHS):
        for x, y in loader:
            for net, opt in zip((model, other), opts):
                opt.zero_grad()
                loss = (net(x)[:, 0] - y).square().mean()
                if net is other:
                    come_to("pass")
                loss.backward()
                opt.step()
    return other.weight


def transformers():
    from transformers import Trainer, TrainingArguments

    from ebsp.transformers import join
    torch, linear = make_model()

    class Model(torch.nn.Sequential):
        def forward(self, x, y):
            come_to("pass")
            return {"loss": (linear(x)[:, 0] - y).square().mean()}

    trainer = Trainer(Model(linear), TrainingArguments(
        "out", per_device_train_batch_size=BATCH // 2, learning_rate=0.1,
        gradient_accumulation_steps=2, num_train_epochs=EPOCHS, use_cpu=True,
        save_strategy="no", disable_tqdm=True),
        train_dataset=[{"x": x, "y": y} for x, y in zip(X, Y)])
    join(trainer)
    trainer.train()
    return linear.weight


def lightning():
    from lightning.pytorch import LightningModule, Trainer

    from ebsp.lightning import Strategy
    torch, linear = make_model()

    class Module(LightningModule):
        def training_step(self, batch):
            come_to("pass")
            return (linear(batch[0])[:, 0] - batch[1]).square().mean()

        def configure_optimizers(self):
            opt = torch.optim.Adam(self.parameters(), 0.1)
            return [opt], [torch.optim.lr_scheduler.ExponentialLR(opt, 0.5)]

    module = Module()
    module.linear = linear
    Trainer(strategy=Strategy(), max_epochs=EPOCHS,
            accumulate_grad_batches=2, barebones=True).fit(
        module, torch.utils.data.DataLoader(list(zip(X, Y)), BATCH // 2,
                                            shuffle=True))
    return linear.weight


try:
    weights = globals()[LOOP]()
finally:
    if os.getenv("EBSP_RESCUE") == "1":
        (SIGNS / "ended").touch()
saves = ebsp.evaluates()
come_to("end")
if saves:
    np.savetxt("final", np.ravel(weights.tolist()))
