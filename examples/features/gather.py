# SPDX-License-Identifier: Apache-2.0
"""ebsp.gather: a contrastive loss, which compares all samples of a mini-batch.

    ebsp run -n 2 -p balance -- python3 gather.py

Each worker embeds its share, and computes the loss on the rows of all workers.
"""
import torch
import torch.nn.functional as F
from torch import Tensor
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp


def contrast(a: Tensor, b: Tensor) -> Tensor:
    """Row i of `a` should be nearer to row i of `b` than to any other."""
    return F.cross_entropy(a @ b.T, torch.arange(len(a), device=a.device))


torch.manual_seed(0)
images = torch.randn(512, 8)
texts = images @ torch.randn(8, 6)
loader = DataLoader(TensorDataset(images, texts), 32, shuffle=True)
image_net, text_net = torch.nn.Linear(8, 4), torch.nn.Linear(6, 4)
opt = torch.optim.SGD([*image_net.parameters(), *text_net.parameters()], 0.05)

loader = ebsp.join([image_net, text_net], opt, loader)
for epoch in range(3):
    for image, text in loader:
        opt.zero_grad()
        a, b = ebsp.gather((image_net(image), text_net(text)))
        contrast(a, b).backward()
        opt.step()
    loss = contrast(image_net(images), text_net(texts))
    print(f"epoch {epoch}: loss {loss:.3f}")
