# SPDX-License-Identifier: Apache-2.0
"""gathers.py CASE...: losses over the whole mini-batch, in loops that have the
gradient of the script alone at every step. With the file "die", worker 1 ends
at the place that the file names, and gradients are not compared."""
import copy
import os
import pickle
import sys
from pathlib import Path

import torch
import torch.nn.functional as F
from common import passed

import ebsp.torch as ebsp

torch.manual_seed(0)
DATA = [(torch.randn(4), i) for i in range(32)]
DIES = Path("die").read_text().strip() if Path("die").exists() else None


def die(place, i):
    if DIES == place and ebsp.rank() == 1 and i[0] >= 8:
        os._exit(1)


def contrast(net, x, i, gather):
    """Every worker has the same loss."""
    die("forward", i)
    a, b = gather((net["line"](x), net["line"](x.flip(1))))
    assert DIES or gather(i).diff().eq(1).all()
    die("backward", i)
    return F.cross_entropy(a @ b.T * net["scale"].weight, torch.arange(len(a)))


def negatives(net, x, i, gather):
    """The own rows meet those of all."""
    rows = gather(net["line"](x.flip(1)))
    return F.cross_entropy(net["line"](x) @ rows.T, i - gather(i)[0])


def norm(net, x, i, gather):
    layer = net["norm" if gather is ebsp.gather else "plain"]
    y = layer(net["line"](x))
    return (y * x[:, :3]).sin().mean()


def groups(net, x, i, gather):
    assert (i.view(-1, 4) % 4 == torch.arange(4)).all()
    return net["line"](x).view(-1, 12).logsumexp(1).mean()


def abstain(net, x, i, gather):
    """Only the first sample of a mini-batch has a label."""
    labeled = i % 8 == 0
    return (net["line"](x)[:, 0] * labeled).mean() if labeled.any() else None


def abstain_on_rows(net, x, i, gather):
    y, rows, labeled = net["line"](x), gather(net["line"](x)), i % 8 == 0
    return ((y @ rows.T).logsumexp(1) * labeled).mean() if labeled.any() else (
        None)


def tokens(net, x, i, gather):
    """Sums of the share, by a count of all that has various forms. The last
    two terms are those of the whole mini-batch without any factor."""
    y, mask = net["line"](x).square(), i % 3 == 0
    own, n = (y[:, 0] * mask).sum(), gather(mask.sum()).sum()
    assert type(pickle.loads(pickle.dumps(n.item()))) is int
    assert type(pickle.loads(pickle.dumps(n))) is torch.Tensor
    loss = own * 1 / n + 2 * own / (n / 1).float().clamp(min=1).item()
    last = own.clone()
    last /= max(n.item(), 1)
    return loss + last + gather(y).sum() / n + y.mean() * 8 / n


def total(net, x, i, gather):
    return contrast(net, x, i, gather) * 8


def make_net():
    return torch.nn.ModuleDict({
        "line": torch.nn.Linear(4, 3), "scale": torch.nn.Linear(1, 1),
        "norm": torch.nn.SyncBatchNorm(3)})


cases = [globals()[name] for name in sys.argv[1:]]
net = make_net()
opt = torch.optim.SGD(net.parameters(), 0.1)
whole = torch.utils.data.DataLoader(DATA, 8)
loader = ebsp.join(net, opt, whole, unit=4 if groups in cases else 1,
                   reduction="sum" if total in cases else "mean")
alone = copy.deepcopy(net)
alone["plain"] = torch.nn.BatchNorm1d(3)
del alone["norm"]
alone_opt = torch.optim.SGD(alone.parameters(), 0.1)
for case in cases:
    for (x, i), batch in zip(loader, list(whole)):
        opt.zero_grad()
        if (loss := case(net, x, i, ebsp.gather)) is not None:
            loss.backward()
        torch.nn.utils.clip_grad_norm_(net.parameters(), 5)
        opt.step()
        if DIES:
            continue
        alone_opt.zero_grad()
        loss = case(alone, *batch, lambda rows: rows)
        trained = list(alone.parameters())
        for p, gradient in zip(trained, torch.autograd.grad(
                loss, trained, allow_unused=True)):
            p.grad = gradient
        torch.nn.utils.clip_grad_norm_(trained, 5)
        alone_opt.step()
        for own, other in zip(net.state_dict().values(),
                              alone.state_dict().values()):
            assert torch.allclose(own, other, atol=1e-5), case.__name__
        net.eval()
        assert len(ebsp.gather(torch.rand(5))) == 5
        net.train()
passed()
