# SPDX-License-Identifier: Apache-2.0
"""Makes a Hugging Face Trainer a worker of `ebsp run -p balance`.

    import ebsp.transformers as ebsp
    ebsp.join(trainer)

The other functions are those of ebsp.torch. The manual is ebsp-python(7), and
ebsp-tools(7) has notes on the Trainer.
"""
from __future__ import annotations

from typing import Any

from . import _process
from .torch import (Error, Lost, epoch, evaluates, gather, load, mean, no_sync,
                    over, position, rank, share, step, steps, sum, tell, weigh,
                    workers)
from ._integrations.hugging_face import adapter  # after the test of versions

__all__ = ["Error", "Lost", "epoch", "evaluates", "gather", "join", "load",
           "mean", "no_sync", "over", "position", "rank", "share", "step",
           "steps", "sum", "tell", "weigh", "workers"]


def join(trainer: Any) -> None:
    """Makes `trainer.train()` join the run.

    The Trainer's batch size is then that of the whole run, and only one worker
    writes logs and checkpoints. A script that does not import ebsp needs no
    such line, because each of its trainings joins by itself.

    Caller: all workers, once for each Trainer, before `train`.
    Policies: balance and auto. Under the others it raises Error.
    Without `ebsp run`: does nothing.

    Example:
        ebsp.join(trainer)
        trainer.train()
    """
    if not _process.is_alone():
        adapter.join(trainer)
