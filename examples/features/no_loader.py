# SPDX-License-Identifier: Apache-2.0
"""ebsp.share, ebsp.steps and ebsp.over: a loop that draws its own samples.

    ebsp run -n 2 -p balance -- python3 no_loader.py

A worker that is replaced or resumed begins at the run's step. One that has
rested, because it was too slow, learns from ebsp.over that the run has ended.
"""
import torch
import torch.nn.functional as F

import ebsp.torch as ebsp

torch.manual_seed(0)
points = torch.randn(512, 4)
labels = points.argmax(1)
model = torch.nn.Linear(4, 4)
opt = torch.optim.SGD(model.parameters(), lr=0.5)

ebsp.join(model, opt)
for step in range(ebsp.steps(), 50):
    if ebsp.over():
        break
    rows = ebsp.share(torch.randint(len(points), (32,)))
    opt.zero_grad()
    F.cross_entropy(model(points[rows]), labels[rows]).backward()
    opt.step()
print(f"loss {F.cross_entropy(model(points), labels):.3f}")
