# SPDX-License-Identifier: Apache-2.0
"""The settings of the self-test's script."""
from __future__ import annotations

from typing import NamedTuple


class Scene(NamedTuple):
    """What the script trains. It is the same alone and in all workers."""

    width: int = 256
    depth: int = 2  # hidden layers
    batch: int = 32
    length: int = 1  # rows of a sample, like the tokens of a text
    steps: int = 12
    window: int = 0  # whole mini-batches of a step; 0: one, which is cut
    # The script's own function for a step: "train" or "time_exchange".
    task: str = "train"


class Worker(NamedTuple):
    """How one process computes."""

    device: str
    # "float32"; "bfloat16" for the parameters, too; "float16" under autocast
    # and with a GradScaler.
    precision: str = "float32"
    is_spread: bool = False  # the later layers are on a second GPU


JOB = {
    "input": [3, 16, 16], "batch": 16, "epochs": 1,
    "data": {"type": "blobs", "classes": 4, "shape": [3, 16, 16], "train": 64},
    "layers": [{"type": "conv2d", "filters": 16, "kernel": 3, "padding": 1},
               {"type": "batchnorm"}, {"type": "gelu"}, {"type": "dropout"},
               {"type": "dense", "units": 96}, {"type": "tanh"},
               {"type": "dense", "units": 4},
               {"type": "softmax_cross_entropy"}]}
