# SPDX-License-Identifier: Apache-2.0
"""An unchanged loop that says when it has made a step, and at its end how many
answers of the run a usual step has needed."""
import statistics
import sys
from collections import Counter

import torch
from torch import nn
from torch.utils.data import DataLoader

answers = Counter()


def count_answers(frame, event, argument):
    if event == "call" and frame.f_code.co_name == "wait_for_result":
        answers[step] += 1


model = nn.Sequential(nn.Linear(4, 8), nn.Tanh(), nn.Linear(8, 4))
opt = torch.optim.SGD(model.parameters(), 0.05)
loader = DataLoader(torch.randn(24 * 8, 4), 8, shuffle=True)
for step, x in enumerate(loader, 1):
    sys.setprofile(count_answers)
    model(x).square().mean().backward()
    opt.step()
    opt.zero_grad()
    print("made step", step, flush=True)
sys.setprofile(None)
print("answers:", statistics.median_low(answers.values()))
