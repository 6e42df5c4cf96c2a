# SPDX-License-Identifier: Apache-2.0
"""Makes a Hugging Face Trainer a worker of `ebsp run -p balance`.

    import ebsp.transformers as ebsp
    ebsp.join(trainer)

The other functions are those of ebsp.torch. The manual is ebsp-python(7).
"""
from __future__ import annotations

from typing import Any

from . import _process
from .torch import (Error, Lost, epoch, evaluates, gather, load, mean, no_sync,
                    over, position, rank, share, step, steps, sum, tell, weigh,
                    workers)
from .torch._lockstep import hugging_face

__all__ = ["Error", "Lost", "epoch", "evaluates", "gather", "join", "load",
           "mean", "no_sync", "over", "position", "rank", "share", "step",
           "steps", "sum", "tell", "weigh", "workers"]


def join(trainer: Any) -> None:
    """Has `trainer.train()` join the run. Outside of `ebsp run` it changes
    nothing."""
    if not _process.is_alone():
        hugging_face.join(trainer)
