# SPDX-License-Identifier: Apache-2.0
"""Several models and optimizers: ebsp.join takes lists.

    ebsp run -n 2 -p balance -- python3 two_optimizers.py
"""
import torch
import torch.nn.functional as F
from torch.utils.data import DataLoader

import ebsp.torch as ebsp

torch.manual_seed(0)
points = torch.randn(512, 2) @ torch.randn(2, 8)
loader = DataLoader(points, 32, shuffle=True)
encoder, decoder = torch.nn.Linear(8, 2), torch.nn.Linear(2, 8)
opts = [torch.optim.SGD(encoder.parameters(), lr=0.05),
        torch.optim.RMSprop(decoder.parameters(), lr=0.01)]

loader = ebsp.join([encoder, decoder], opts, loader)
for epoch in range(3):
    for x in loader:
        F.mse_loss(decoder(encoder(x)), x).backward()
        for opt in opts:
            opt.step()
            opt.zero_grad()
    loss = F.mse_loss(decoder(encoder(points)), points)
    print(f"epoch {epoch}: loss {loss:.3f}")
