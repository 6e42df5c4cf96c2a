# SPDX-License-Identifier: Apache-2.0
"""Trains until several passes in a row are of one kind in all workers. The
argument names it: a "hidden" pass sends buckets, and a "plain" one none. With
"at-once", all passes but the first have to be plain."""
import sys
from unittest import mock

import torch
from torch import nn

import ebsp.torch as ebsp
from common import passed
from ebsp._client import Client
from ebsp.torch._lockstep import buckets

# The first trial without buckets is over after so many steps.
FIRST_STEPS, MOST_STEPS, IN_A_ROW = 20, 300, 4

# Buckets of a layer, however fast the steps are.
buckets._FIRST_FLOATS = buckets._LEAST_FLOATS = buckets._MOST_FLOATS = 1024
wants_hidden = sys.argv[1] == "hidden"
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
    assert agree or step == 0 or sys.argv[1] != "at-once"
    n_in_a_row = n_in_a_row + 1 if agree and step >= FIRST_STEPS else 0
    if n_in_a_row == IN_A_ROW:
        passed()
        break
