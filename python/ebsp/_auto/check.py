# SPDX-License-Identifier: Apache-2.0
"""Under `ebsp check`, an unchanged script must not train to its end.

With --ddp the script runs as the only rank, and its model in DDP is tested on
the first loader that it trains on. Trainers join as they do without --ddp.
"""
from __future__ import annotations

from typing import Any

import torch
from torch.utils.data import DataLoader

from .. import _claim
from .._follow import parts
from .._patch import ddp, pytorch
from .._proof import finding
from . import loaders


def _end_training() -> None:
    if not _claim.is_open():
        return
    if finding.is_for_ddp():
        finding.give_up("the script does not train a model in DDP on a "
                        "DataLoader")
    if not loaders.must_cut():
        finding.give_up("the script has a loop of its own, whose mini-batches "
                        "a run cuts only after it has tested that itself",
                        "to test the cut here, give --mini-batches cut")
    finding.give_up("ebsp has not found the DataLoader of the training",
                    "add `import ebsp.torch as ebsp` and "
                    "`loader = ebsp.join(model, opt, loader)`")


def _watch_ddp() -> None:
    models: list[Any] = []
    joined: list[Any] = []  # the script's loader, and what replaces it

    def replace(loader: Any) -> Any:
        if (_claim.is_open() and torch.is_grad_enabled()
                and any(x.training for x in models) and _claim.take()):
            from .._data.torch import loaders
            from .._proof import tensors
            plain = loaders.clone(loader, DataLoader)
            joined.extend([loader, tensors.join(models, None, plain, "mean")])
        return joined[1] if joined and joined[0] is loader else loader

    ddp.do_without_libuv()
    ddp.ignore_communication_hooks()
    ddp.watch_models(models.append)
    ddp.replace_loaders(replace)


def install(package: Any) -> None:
    if _claim.is_open():
        ddp.watch_backward(_end_training)
        if finding.is_for_ddp():
            _watch_ddp()
        else:
            pytorch.watch_new_optimizers(parts.note_optimizer)
            loaders.watch_plain()
