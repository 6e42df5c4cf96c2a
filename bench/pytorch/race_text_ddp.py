# SPDX-License-Identifier: Apache-2.0
"""Trains a GPT with DDP and one of its hooks, for race_links.py.

The argument is "plain", "fp16", "powersgd:RANK" or "local:PERIOD".
"""
from __future__ import annotations

import sys
from typing import Any, Callable

import torch.distributed as dist
from torch import nn
from torch.distributed.algorithms.ddp_comm_hooks import (
    default_hooks, post_localSGD_hook, powerSGD_hook)
from torch.distributed.algorithms.model_averaging import utils

from race_text import Training

EXACT_STEPS = 2  # before a hook begins to save; PowerSGD allows no fewer


def add_hook(model: Any, how: str, n: int) -> Callable[[int], None]:
    """Returns what is to be called after each step, with its number."""
    state: Any
    if how == "fp16":
        model.register_comm_hook(None, default_hooks.fp16_compress_hook)
    elif how == "powersgd":
        state = powerSGD_hook.PowerSGDState(None, n, EXACT_STEPS)
        model.register_comm_hook(state, powerSGD_hook.powerSGD_hook)
    elif how == "local":
        state = post_localSGD_hook.PostLocalSGDState(
            None, None, EXACT_STEPS, post_local_gradient_allreduce=False)
        model.register_comm_hook(state, post_localSGD_hook.post_localSGD_hook)

    def average(step: int) -> None:
        # PeriodicModelAverager does this, but not at the ends of epochs.
        if how == "local" and step % n == 0:
            utils.average_parameters(model.parameters(), dist.group.WORLD)

    return average


def main() -> None:
    how, _, number = sys.argv[1].partition(":")
    dist.init_process_group("gloo")
    t = Training(dist.get_rank())
    model = nn.parallel.DistributedDataParallel(
        t.model, gradient_as_bucket_view=True)
    t.train_on_share(model, dist.get_world_size(),
                     add_hook(model, how, int(number or 0)))


if __name__ == "__main__":
    main()
