# SPDX-License-Identifier: Apache-2.0
"""Unchanged programs that a resume could trip over. See own_loops.py."""
import os
import shutil
import sys
import time
from pathlib import Path

import torch
from torch import nn
from torch.nn import functional as F
from torch.utils.data import DataLoader, TensorDataset

import own_loops
from own_loops import EPOCHS, X, Y, make

KEPT = Path(f"{sys.argv[1]}-kept")  # the program's own files


def load(size=8):
    return DataLoader(TensorDataset(X[:48], Y[:48]), size)


def train_epoch(model, opt):
    for x, y in load():
        opt.zero_grad()
        F.cross_entropy(model(x), y).backward()
        opt.step()


# ---- frozen parameters ----

def adversarial(size=8, n=1):
    """Only the model whose pass it is has gradients."""
    maker = nn.Linear(4, 4)
    critic = nn.Sequential(nn.Linear(4, 8), nn.Tanh(), nn.Linear(8, 1))
    opts = [torch.optim.SGD(x.parameters(), 0.03, 0.5)
            for x in (maker, critic)]
    for _ in range(EPOCHS):
        for i, (x, _) in enumerate(load(size), 1):
            critic.requires_grad_(False)
            fake = maker(x)
            (critic(fake) - 1).square().mean().backward()
            critic.requires_grad_(True)
            (critic(fake.detach()).square()
             + (critic(x + 1) - 1).square()).mean().backward()
            for opt in opts * (i % n == 0):
                opt.step()
                opt.zero_grad()
    return [*maker.parameters(), *critic.parameters()]


def adversarial_accumulating():
    return adversarial(2, 4)


def backbone():
    """Its optimizer has a layer that stays frozen."""
    model, opt = make()
    model[0].requires_grad_(False)
    for _ in range(EPOCHS):
        train_epoch(model, opt)
    return model.parameters()


def idle_optimizer():
    """Its run begins with the tensors that an earlier release has chosen."""
    if os.getenv("EBSP_RESUMED") == "0":
        os.environ["EBSP_HOOK_TENSORS"] = "2"
    model = make()[0]
    model[0].requires_grad_(False)
    opts = [torch.optim.SGD(model[i].parameters(), 0.1) for i in (0, 3)]
    for _ in range(EPOCHS):
        train_epoch(model, opts[1])
    return model.parameters()


# ---- the program's own files ----

def resuming(rotates=False):
    """It goes on from the checkpoint of its last epoch."""
    (model, opt), done = make(), 0
    for path in sorted(KEPT.glob("*/state.pt"))[-1:]:
        done, weights, moments = torch.load(path)
        model.load_state_dict(weights)
        opt.load_state_dict(moments)
    for epoch in range(done, EPOCHS):
        train_epoch(model, opt)
        (folder := KEPT / str(epoch * rotates)).mkdir(parents=True,
                                                      exist_ok=True)
        torch.save((epoch + 1, model.state_dict(), opt.state_dict()),
                   folder / "state.pt")
        if rotates and epoch:
            shutil.rmtree(KEPT / str(epoch - 1))
        with open(KEPT / "epochs", "a") as log:
            print(epoch, file=log)
    return model.parameters()


def rotating():
    return resuming(rotates=True)


def refusing():
    KEPT.mkdir()
    return resuming()


def stamped():
    KEPT.mkdir(exist_ok=True)
    (KEPT / f"{time.time_ns()}.py").write_text("rate = 0.1\n")
    return backbone()


def by_each():
    """Each worker writes a file after its training."""
    parameters = backbone()
    KEPT.mkdir(exist_ok=True)
    (KEPT / str(os.getpid())).touch()
    return parameters


# ---- a long end ----

def await_test():
    while "EBSP_WORKER" in os.environ and not os.path.exists("go"):
        time.sleep(0.05)


def exporting():
    """Nothing shows that its loop has ended."""
    model, opt = make()
    for x, y in zip(X.split(8), Y.split(8)):
        opt.zero_grad()
        F.cross_entropy(model(x), y).backward()
        opt.step()
    if "LEAD_TESTS" in os.environ:
        model.eval()
    if os.getenv("EBSP_" + "RANK") == "0" or model.training:
        await_test()
    return model.parameters()


own_loops.run(globals())
