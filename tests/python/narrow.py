# SPDX-License-Identifier: Apache-2.0
"""Gradients of 16 bits lie in the push as they are, beside others, and have
their exact sums. With the argument "cuda" the model is on the stand-in."""
import re
import sys
from pathlib import Path

import torch
from torch import nn

import ebsp.torch as ebsp
from common import passed
from ebsp._device import pinned
from ebsp._sync.torch import buckets

if "cuda" in sys.argv:
    import standin
    torch.set_default_device("cuda")

pinned._MOST_BYTES = 1 << 16  # less than a row of the first tensor
buckets._FIRST_FLOATS = buckets._LEAST_FLOATS = buckets._MOST_FLOATS = 1 << 16
SHAPES = [((3, 50001), torch.bfloat16), ((7,), torch.float32),
          ((5,), torch.bfloat16), ((), torch.bfloat16),
          ((301, 499), torch.float16), ((9001,), torch.float32)]


def make_pattern(like):
    """Sums of few such numbers need no rounding."""
    return (torch.arange(like.numel()) % 13 - 6).view(like.shape).to(like)


def check_step(factor, n_passes=1):
    model.zero_grad(set_to_none=True)
    for _ in range(n_passes):
        mean = ebsp.share(torch.tensor([1.0, 3.0])).mean() * factor
        sum((x.float() * make_pattern(x) * mean).sum()
            for x in model).backward()
    for x in model:
        assert x.grad.equal(make_pattern(x) * (2 * factor * n_passes)), x.shape


def measure_push():
    """Returns the bytes that are in memory, in all its mappings."""
    return 1024 * sum(map(int, re.findall(
        r"memfd:ebsp-push.*?Rss: +(\d+)",
        Path("/proc/self/smaps").read_text(), re.DOTALL)))


model = nn.ParameterList(nn.Parameter(torch.zeros(shape, dtype=dtype))
                         for shape, dtype in SHAPES)
ebsp.join(model, None)
for factor in 1, 2, -1:
    check_step(factor)
check_step(1, n_passes=3)
size = sum(x.numel() * x.element_size() for x in model)
assert size <= measure_push() < 1.1 * size, (measure_push(), size)
model.float()
check_step(1 + 2 ** -14)
assert "cuda" not in sys.argv or standin.state.stale == 0
passed()
