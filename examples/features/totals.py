# SPDX-License-Identifier: Apache-2.0
"""ebsp.sum and ebsp.mean: figures of an epoch, of which a worker sees a part.

    ebsp run -n 2 -p balance -- python3 totals.py

All workers must make these calls. ebsp.tell gives a figure to the run, for
its summary and for TensorBoard.
"""
import torch
import torch.nn.functional as F
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp

torch.manual_seed(0)
points = torch.randn(512, 4)
loader = DataLoader(TensorDataset(points, points.argmax(1)), 32, shuffle=True)
model = torch.nn.Linear(4, 4)
opt = torch.optim.SGD(model.parameters(), lr=0.5)

loader = ebsp.join(model, opt, loader)
for epoch in range(ebsp.epoch(), 3):
    n_right, n_seen, total = 0, 0, 0.0
    for x, y in loader:
        opt.zero_grad()
        scores = model(x)
        loss = F.cross_entropy(scores, y)
        loss.backward()
        opt.step()
        n_right += int((scores.argmax(1) == y).sum())
        n_seen += len(x)
        total += loss.item() * len(x)
    accuracy = ebsp.sum(n_right) / ebsp.sum(n_seen)
    mean_loss = ebsp.mean(total / n_seen)
    ebsp.tell(train_accuracy=accuracy)
    print(f"epoch {epoch}: accuracy {accuracy:.3f}, loss {mean_loss:.3f}")
