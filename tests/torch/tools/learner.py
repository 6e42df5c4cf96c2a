# SPDX-License-Identifier: Apache-2.0
"""fastai's Learner with its own optimizer."""
import torch
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp
import tiny

tiny.allow_torchscript()
from fastai import basics as fastai  # noqa: E402 (it needs that)


class Report(fastai.Callback):
    def after_step(self):
        ebsp.step()


torch.manual_seed(0)
model, x = torch.nn.Linear(4, 1), torch.randn(32, 4)
data, before = TensorDataset(x, x[:, :1]), tiny.values(model)
loader = ebsp.join(model, None, DataLoader(data, 8, shuffle=True))
fastai.Learner(fastai.DataLoaders(loader, DataLoader(data, 8)), model,
               torch.nn.MSELoss(), fastai.SGD, cbs=Report()).fit(2, 0.1)
tiny.result("movement", tiny.values(model) - before)
