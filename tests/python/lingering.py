# SPDX-License-Identifier: Apache-2.0
"""Loops in which worker 1 stays outside of its steps until the file "go" exists.

    lingering.py FOLDER CASE

$PLACE says where: "start", "evaluation", "saving" or "end".
"""
import os
import time
from pathlib import Path

import torch
from own_loops import EPOCHS, X, load, run
from torch import nn
from torch.nn import functional as F

# ebsp would wait for a worker of a script that visibly asks for its rank.
IS_SLOW = os.getenv("EBSP_" + "RANK") == "1"


def linger(place):
    if IS_SLOW and os.getenv("PLACE") == place:
        Path(os.environ["GATE"] + ".reached").touch()
        while not os.path.exists(os.environ["GATE"]):
            time.sleep(0.01)


def accumulating(n=4):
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


def single():
    return accumulating(1)


run(globals())
