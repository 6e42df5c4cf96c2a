# SPDX-License-Identifier: Apache-2.0
"""Loops that accumulate, and use their outputs for more than the loss.

    loop_metrics.py FOLDER CASE...

See own_loops.py. Each case has one kind of use, so that no other can hide it.
"""
import dataclasses

import torch
from torch import nn
from torch.nn import functional as F
from torch.utils.data import DataLoader, TensorDataset

from own_loops import EPOCHS, Network, Samples, X, Y, load, make, run


class Record(dict):
    pass


@dataclasses.dataclass(frozen=True)
class Output:
    parts: dict


def train(each, parts=None, loader=None, n=4, epochs=1):
    """`each` makes a pass. What it returns becomes a part of the result."""
    model, opt = parts or make()
    loader, found = loader or load(), []
    for i, batch in enumerate(x for _ in range(epochs) for x in loader):
        found.append(each(model, *batch))
        if i % n == n - 1:
            opt.step()
            opt.zero_grad()
    return [*model.parameters(),
            *(torch.as_tensor(x) for x in found if x is not None)]


def wrap(function, *layers):
    """The model returns what the function makes of its scores."""
    class Wrapped(Network):
        def forward(self, x, *rest):
            return function(super().forward(x), *rest)

    model = Wrapped(*(layers or make()[0]))
    return model, torch.optim.SGD(model.parameters(), 0.1)


def compute(model, x, y):
    scores = model(x)
    F.cross_entropy(scores, y).backward()
    return scores


def accuracy():
    """The hits steer the rate, up to the last mini-batch before each step."""
    points = torch.randn(256, 8)
    loader = DataLoader(TensorDataset(points, points[:, :4].argmax(1)), 8,
                        shuffle=True)
    model, found = Network(nn.Linear(8, 4)), []
    opt = torch.optim.SGD(model.parameters(), 0.5)
    for _ in range(EPOCHS):
        hits = 0
        for i, (x, y) in enumerate(loader):
            scores = model(x)
            (F.cross_entropy(scores, y) / 4).backward()
            hits += int((scores.argmax(1) == y).sum())
            if i % 4 == 3:
                opt.param_groups[0]["lr"] = 1 - hits / (8 * i + 16)
                opt.step()
                opt.zero_grad()
        found.append(hits / len(points))
    return [*model.parameters(), torch.tensor(found)]


def in_tensor():
    """It reads nothing before its end."""
    def each(model, x, y):
        scores = model(x)
        with torch.no_grad():
            table[y[0], scores[0].argmax()] += 1
        F.cross_entropy(scores, y).backward()

    table = torch.zeros(3, 3)
    return [*train(each), table]


def collected():
    def each(model, x, y):
        scores.append(compute(model, x, y).detach().cpu())
        labels.append(y)

    scores, labels = [], []
    return [*train(each), torch.cat(scores), torch.cat(labels)]


def in_module():
    class Hits(nn.Module):
        n = 0

        def forward(self, scores, y):
            self.n += int((scores.argmax(1) == y).sum())

    class Sum(nn.Module):
        total = 0

        def forward(self, loss):
            self.total = self.total + loss.detach()
            return self.total

    def each(model, x, y):
        hits(scores := model(x), y)
        losses(loss := F.cross_entropy(scores, y))
        loss.backward()

    hits, losses = Hits(), Sum()
    return [*train(each), torch.tensor(hits.n), losses.total / 10]


def nested():
    """A number of Python is among the outputs."""
    def each(model, x, y):
        scores, mean = model(x).parts["scores"]
        F.cross_entropy(scores, y).backward()
        return [scores.detach().numpy().max(), mean]

    return train(each, wrap(lambda x: Output({
        "scores": (x, x.mean().item())})))


def in_attributes():
    """Its outputs are items and attributes, as in transformers."""
    def each(model, x, y):
        output = model(x, y)
        (output.loss / 4).backward()
        return [output.loss.item(), output.scores.max().item()]

    def describe(scores, y):
        output = Record(loss=F.cross_entropy(scores, y), scores=scores)
        vars(output).update(output)
        return output

    return train(each, wrap(describe))


def by_hand():
    def each(model, x, y):
        scores = model(x)
        terms = (scores - y[:, None]).square().mean(), scores.abs().mean()
        found = [term.item() for term in terms]
        (sum(terms) / 8).backward()
        return found

    return train(each)


def at_steps():
    """Only the last mini-batch of each long step is read."""
    def each(model, x, y):
        scores = compute(model, x, y)
        return scores.tolist() if next(count) % 10 == 9 else None

    count = iter(range(len(X)))
    return train(each, n=10)


def labels():
    def each(model, x, y):
        compute(model, x, y)
        return len(y[y > 0])

    return train(each)


def tokens():
    """It counts them by the shapes of its mini-batches, which vary."""
    def each(model, x, y):
        compute(model, x, y)
        return x.numel()

    sizes = [1, 2, 3] * 10 + [2]
    return train(each, loader=DataLoader(
        [*zip(X.split(sizes), Y.split(sizes))],
        collate_fn=lambda x: [y.clone() for y in x[0]]))


def plain_values():
    """Its mini-batches have a number, texts and a large array."""
    def collate(rows):
        x, y = map(torch.stack, zip(*rows))
        return x, y, {"n": int(y.sum()), "names": ["a" * k for k in y],
                      "array": x.numpy().repeat(200)}

    def each(model, x, y, rest):
        compute(model, x, y)
        return [rest["n"], len(rest["names"][0]), float(rest["array"][0])]

    return train(each, loader=load(collate_fn=collate))


def augmented():
    """The processes of each loader draw other labels. The outputs have them,
    too, so the result is 0 whenever both belong together."""
    class Noisy(Samples):
        def __getitem__(self, i):
            return *super().__getitem__(i), torch.rand(1)

    def each(model, x, y, noise):
        scores, echo = model(x, noise)
        F.cross_entropy(scores, y).backward()
        return (echo - noise).tolist()

    return train(each, wrap(lambda x, noise: (x, noise.clone())),
                 DataLoader(Noisy(), 2, num_workers=1))


def penalty():
    def each(model, x, y):
        scores = model(x.requires_grad_())
        slopes, = torch.autograd.grad(scores.sum(), x, create_graph=True)
        (F.cross_entropy(scores, y) + slopes.square().mean()).backward()
        return slopes.norm().item()

    return train(each)


def of_library():
    from torchmetrics import Accuracy, MeanMetric

    def each(model, x, y):
        metric(scores := model(x), y)
        mean(loss := F.cross_entropy(scores, y))
        loss.backward()

    metric, mean = Accuracy("multiclass", num_classes=3), MeanMetric()
    return [*train(each), metric.compute(), mean.compute()]


def compiled():
    """Each worker compiles the model and two functions, and no more."""
    def count_graphs(graph, inputs):
        graphs.append(graph)
        return graph

    def each(model, x, y):
        find_loss(scores := model(x), y).backward()
        return count_hits(scores, y).item()

    graphs, (model, opt) = [], wrap(lambda x: x)
    model[0].compile(backend=count_graphs)
    find_loss = torch.compile(lambda x, y: F.cross_entropy(x, y),
                              backend=count_graphs)
    count_hits = torch.compile(lambda x, y: (x.argmax(1) == y).sum(),
                               backend=count_graphs)
    return [*train(each, (model, opt)), torch.tensor(len(graphs))]


def widen():
    return wrap(lambda x: x, nn.Linear(4, 8), nn.Tanh(), nn.Linear(8, 40_000))


def large():
    return train(lambda *x: compute(*x).max().item(), widen())[-31:]


def only_loss():
    """Its outputs are as large, but it logs only its loss and its rows."""
    def each(model, x, y):
        scores = model(x)
        loss = F.cross_entropy(scores.view(-1, scores.size(-1)), y.view(-1))
        loss = (loss + 1e-3 * scores.square().mean()) / 4
        loss.backward()
        return [loss.item(), x.size(0)]

    return train(each, widen())[-24:]


def rare():
    """The first look comes after the first passes."""
    def each(model, x, y):
        scores, i = compute(model, x, y), next(count)
        if i % 12 == 11:
            print("score", round(scores[range(2), y].sum().item(), 3))

    count = iter(range(len(X) * EPOCHS))
    return train(each, epochs=EPOCHS)


if __name__ == "__main__":
    run(globals())
