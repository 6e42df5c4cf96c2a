# SPDX-License-Identifier: Apache-2.0
"""Cross entropies whose divisors are not their samples: divisors.py [FEATURE]

Each worker also trains a copy alone, and fails unless the two agree."""
import copy
import gc
import sys

import torch
from torch.nn.functional import cross_entropy, nll_loss
from torch.utils.checkpoint import checkpoint

import ebsp.torch as ebsp

torch.manual_seed(0)
x, y = torch.randn(96, 4), torch.randint(3, (96,))
padded = y.masked_fill(torch.arange(96) % 8 > 2, -100)  # all of the last share
batches = torch.arange(96).view(-1, 8)
weights = torch.tensor([1.0, 9.0, 3.0])
model = torch.nn.Linear(4, 3)
alone = copy.deepcopy(model)


def divide(scores, rows):
    """Means that the script computes itself, and a sum of each sample."""
    labels, mask = padded[rows], rows % 3 > 0
    terms = torch.cat([cross_entropy(a, b, reduction="none")
                       for a, b in zip(scores.split(4), labels.split(4))])
    masked = cross_entropy(scores, y[rows], reduction="none") * mask
    total = 0
    total += cross_entropy(scores, y[rows], weights, reduction="sum")
    total /= weights[y[rows]].sum()
    # Only in the first share are its labels as many as its samples.
    most = y[rows].masked_fill(rows % 8 == 7, -100)
    each = cross_entropy(scores, most, reduction="sum") / len(rows)
    loss = terms.sum() / (labels != -100).sum().clamp(min=1)
    return loss + masked.sum() / (mask.sum() + 1e-9) + total + each


def compute(net, rows):
    scores = net(x[rows])
    if "checkpoint" in sys.argv:
        return checkpoint(cross_entropy, scores, y[rows], use_reentrant=False)
    if "weighs" in sys.argv:
        if net is model:
            ebsp.weigh(weights[y[rows]].sum())
        return cross_entropy(scores, y[rows], weights)
    if net is model and ebsp.rank() == 0:
        nll_loss(scores, y[rows], weights)  # which is only logged
    loss = cross_entropy(scores, y[rows], weights)
    loss += nll_loss(scores.log_softmax(1), padded[rows]) / 2
    loss += cross_entropy(scores, padded[rows], label_smoothing=0.1)
    each = sum(cross_entropy(scores[i:i + 1], y[row:row + 1], weights)
               for i, row in enumerate(rows))
    loss += divide(scores, rows)
    return loss + each / len(rows) + cross_entropy(scores, y[rows])


def collect(gradient):
    """ebsp's own hooks must outlive a collection at the start of the pass."""
    gc.collect(1)


def train(net, opt, loader):
    for rows in loader:
        opt.zero_grad()
        loss = compute(net, rows)
        loss.register_hook(collect)
        loss.backward()
        opt.step()
        yield ebsp.mean(loss.item()) if net is model else loss.item()


optimizer = torch.optim.SGD(alone.parameters(), 0.1)
expected = list(train(alone, optimizer, batches))
optimizer = torch.optim.SGD(model.parameters(), 0.1)
logged = list(train(model, optimizer, ebsp.join(
    model, optimizer, torch.utils.data.DataLoader(range(96), 8))))
torch.testing.assert_close(model.weight, alone.weight)
if "weighs" not in sys.argv:
    torch.testing.assert_close(torch.tensor(logged), torch.tensor(expected))
