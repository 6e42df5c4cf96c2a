# SPDX-License-Identifier: Apache-2.0
"""ebsp.load: the model of a run's newest checkpoint, in another script.

    ebsp run -n 2 -p balance -r run -- python3 windows.py
    python3 load.py run
"""
import sys

import torch
import torch.nn.functional as F

import ebsp.torch as ebsp

torch.manual_seed(0)
points = torch.randn(512, 4)
model = torch.nn.Linear(4, 4)  # as in the script that was trained

ebsp.load(model, sys.argv[1])
print(f"loss {F.cross_entropy(model(points), points.argmax(1)):.3f}")
