# SPDX-License-Identifier: Apache-2.0
"""batch_norm.py CASE...: trains a model with BatchNorm for an epoch of each
case, and prints whether it has got the model that it gets alone."""
import copy
import os
import sys

import torch
import torch.nn.functional as F
from torch import nn
from torch.utils.checkpoint import checkpoint

import ebsp.torch as ebsp

torch.manual_seed(0)
DATA = [(torch.randn(2, 5) + i % 8, i) for i in range(24)]
FIXED = torch.randn(16, 2, 5)


class NormThenGate(nn.BatchNorm1d):
    def forward(self, x):
        return F.batch_norm(x, self.running_mean, self.running_var,
                            self.weight, self.bias, self.training).tanh_()


def plain(net, x, i):
    return (net(x) * x[:, 0, :3]).sin().mean()


def repeated(net, x, i):
    return plain(lambda x: checkpoint(net, x, use_reentrant=False), x, i)


def abstain(net, x, i):
    """No worker has a loss for the second mini-batch."""
    y, labeled = net(x)[:, 0], i % 16 == 0
    return (y * labeled).mean() if labeled.any() else None


def constant(net, x, i):
    return abstain(net, x, i % 8) or torch.zeros((), requires_grad=True)


def preview(net, x, i):
    """All workers run the model on the same rows, and one also on its own."""
    with torch.no_grad():
        net(FIXED)
        if i[0] % 8 == 0:
            copy.deepcopy(net)(FIXED)
    return plain(net, x, i)


def compiled(net, x, i):
    is_whole = os.environ["EBSP_BATCH_NORM"] != "sync"
    return plain(torch.compile(net, backend="aot_eager", fullgraph=is_whole),
                 x, i)


def by_hand(net, x, i):
    """The first layer takes its statistics without PyTorch's function."""
    y = net[0](x)
    y = (y - y.mean(0)) * net[1].weight[:, None]
    return plain(lambda _: net[2:](y), x, i)


def branch(net, x, i):
    return plain(net, x, i) if i[0] % 8 else net[0](x).mean()


def penalty(net, x, i):
    slope, = torch.autograd.grad(plain(net, x.requires_grad_(), i), x,
                                 create_graph=True)
    return slope.square().mean()


def cropped(net, x, i):
    return net[:2](x[..., :len(x)]).mean()


def dies(net, x, i):
    """Worker 1 ends between a forward pass and its repetition."""
    loss = repeated(net, x, i)
    if os.environ["EBSP_RANK"] == "1" and i[0] > 8 > len(x):
        os._exit(1)
    return loss


def train(net, join):
    opt = torch.optim.SGD(net.parameters(), 0.05, momentum=0.5)
    loader = join(net, opt, torch.utils.data.DataLoader(DATA, 8))
    for case in sys.argv[1:]:
        for x, i in loader:
            opt.zero_grad(set_to_none=True)
            if (loss := globals()[case](net, x, i)) is not None:
                loss.backward()
            opt.step()
    return net.state_dict().values()


model = nn.Sequential(nn.Conv1d(2, 4, 1), NormThenGate(4), nn.Flatten(),
                      nn.Linear(20, 3), nn.BatchNorm1d(3, affine=False))
alone = train(copy.deepcopy(model), lambda *parts: parts[-1])
got = train(model, ebsp.join)
print("same:", all(torch.allclose(*x, atol=1e-4) for x in zip(got, alone)))
if hasattr(torch.jit, "script"):
    torch.jit.script(nn.BatchNorm1d(2))
