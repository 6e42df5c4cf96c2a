# SPDX-License-Identifier: Apache-2.0
"""The loader of ultralytics, whose processes live through all epochs."""
import torch
from ultralytics.data.build import build_dataloader

import ebsp.torch as ebsp
import tiny

torch.manual_seed(0)
model = torch.nn.Linear(4, 1)
loader = build_dataloader(torch.randn(32, 4), 8, workers=1, device="cpu")
tiny.fit(ebsp.join, model, loader,
         lambda x: (model(x) - x[:, :1]).square().mean(), epochs=3)
