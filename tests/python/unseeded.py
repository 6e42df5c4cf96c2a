# SPDX-License-Identifier: Apache-2.0
"""A script without a seed, or with one that it sets before it imports ebsp.
Each worker writes down the model that it has built."""
import os
import sys

import torch

if sys.argv[1:]:
    torch.manual_seed(int(sys.argv[1]))

import ebsp.torch as ebsp  # noqa: E402

model = torch.nn.Linear(4, 1)
built = f"{torch.initial_seed()} {model.weight.tolist()}"
assert "EBSP_SCRIPT_SEED" not in os.environ
opt = torch.optim.SGD(model.parameters(), lr=0.1)
for x in ebsp.join(model, opt, torch.utils.data.DataLoader(torch.eye(4), 4)):
    model(x).mean().backward()
    opt.step()
with open(f"passed-{ebsp.rank()}", "w") as file:
    print(built, file=file)
