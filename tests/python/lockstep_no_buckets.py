# SPDX-License-Identifier: Apache-2.0
"""Workers on the processors of one host send no buckets, even of a large
model. With the argument "device" rank 1 claims to have one, and all do."""
import os
import sys
from unittest import mock

import torch
from torch import nn

import ebsp.torch as ebsp
from common import passed
from ebsp._client import Client
from ebsp.torch._lockstep import buckets
from ebsp.torch._lockstep.replica import Replica

has_device = sys.argv[1:] == ["device"]
if has_device and os.environ["EBSP_RANK"] == "1":
    Replica.is_in_main_memory = mock.PropertyMock(return_value=False)
# Each layer fills a large bucket, however fast the steps are.
buckets._FIRST_FLOATS = buckets._MOST_FLOATS = buckets._MANY_FLOATS = 1024
model = nn.Sequential(*(nn.Linear(32, 32) for _ in range(4)))
ebsp.join(model, None)
for step in range(4):
    model.zero_grad()
    loss = model(ebsp.share(torch.ones(8, 32))).square().mean()
    with mock.patch.object(Client, "sum_early", autospec=True,
                           side_effect=Client.sum_early) as sum_early:
        loss.backward()
    assert sum_early.called == has_device, step
passed()
