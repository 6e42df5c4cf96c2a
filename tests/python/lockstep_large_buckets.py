# SPDX-License-Identifier: Apache-2.0
"""Where the run wants few buckets, a model of many layers gets 32 of them."""
from unittest import mock

import torch
from torch import nn

import ebsp.torch as ebsp
from common import passed
from ebsp._client import Client
from ebsp.torch._lockstep import buckets

# Each layer would fill a bucket, however fast the steps are.
buckets._FIRST_FLOATS = buckets._LEAST_FLOATS = buckets._MANY_FLOATS = 64
buckets._SECONDS_EACH = 1e-9
model = nn.Sequential(*(nn.Linear(8, 8, bias=False) for _ in range(96)))
ebsp.join(model, None)
for _ in range(2):
    model.zero_grad()
    loss = model(ebsp.share(torch.ones(8, 8))).square().mean()
    with mock.patch.object(Client, "sum_early", autospec=True,
                           side_effect=Client.sum_early) as sum_early:
        loss.backward()
assert sum_early.call_count == 32, sum_early.call_count
passed()
