# SPDX-License-Identifier: Apache-2.0
"""ebsp.weigh: a loss that is a mean over tokens, and not over samples.

    ebsp run -n 2 -p balance -- python3 weigh.py

A share with more tokens has to count more. PyTorch's cross entropy with
ignored labels needs no such line.
"""
import torch
from torch import Tensor
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp


def compute_loss(x: Tensor, is_token: Tensor) -> Tensor:
    error = model(x).squeeze(-1) - x.sum(-1)
    return (error.square() * is_token).sum() / is_token.sum()


torch.manual_seed(0)
sequences = torch.randn(512, 10, 4)
masks = torch.arange(10) < torch.randint(1, 11, (512, 1))  # False is padding
loader = DataLoader(TensorDataset(sequences, masks), 32, shuffle=True)
model = torch.nn.Linear(4, 1)
opt = torch.optim.SGD(model.parameters(), lr=0.01)

loader = ebsp.join(model, opt, loader)
for epoch in range(3):
    for x, is_token in loader:
        opt.zero_grad()
        loss = compute_loss(x, is_token)
        ebsp.weigh(int(is_token.sum()))
        loss.backward()
        opt.step()
    print(f"epoch {epoch}: loss {compute_loss(sequences, masks):.3f}")
