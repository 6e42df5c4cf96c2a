# SPDX-License-Identifier: Apache-2.0
"""Trains until several passes in a row are of one kind in all workers. The
argument names it: a "hidden" pass sends buckets, and a "plain" one none. With
"at-once", all passes but the first have to be plain.

With "always" or "never" the model counts as large, and that holds for all its
passes. With "device" behind that, rank 1 claims to have one."""
import sys
from unittest import mock

import torch
from torch import nn

import ebsp.torch as ebsp
from common import passed
from ebsp._client.client import Client
from ebsp._state.torch.replica import Replica
from ebsp._sync.torch import buckets

# The first trial without buckets is over after so many steps.
FIRST_STEPS, MOST_STEPS, IN_A_ROW = 20, 300, 4

kind = sys.argv[1]
wants_hidden = kind in ("hidden", "always")
certain_from = {"always": 0, "never": 0, "at-once": 1}.get(kind, MOST_STEPS)
# Buckets of a layer, however fast the steps are.
buckets._FIRST_FLOATS = buckets._LEAST_FLOATS = buckets._MOST_FLOATS = 1024
if kind in ("always", "never"):
    buckets._MANY_FLOATS, FIRST_STEPS = 1024, 0
if "device" in sys.argv and ebsp.rank() == 1:
    Replica.is_in_main_memory = mock.PropertyMock(return_value=False)
model = nn.Sequential(*(nn.Linear(32, 32) for _ in range(4)))
ebsp.join(model, None)
n_in_a_row = 0
for step in range(MOST_STEPS):
    model.zero_grad()
    loss = model(ebsp.share(torch.ones(8, 32))).square().mean()
    with mock.patch.object(Client, "sum_early", autospec=True,
                           side_effect=Client.sum_early) as sum_early:
        loss.backward()
    agree = ebsp.sum(int(sum_early.called != wants_hidden)) == 0
    assert agree or step < certain_from, step
    n_in_a_row = n_in_a_row + 1 if agree and step >= FIRST_STEPS else 0
    if n_in_a_row == IN_A_ROW:
        passed()
        break
