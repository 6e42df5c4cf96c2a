# SPDX-License-Identifier: Apache-2.0
"""Joins a loop on what Fabric has set up."""
from __future__ import annotations

from typing import Any

from .. import _claim
from .._integrations.lightning import lightning
from .._patch import fabric, names
from .._proof import finding
from . import loaders, loops


def install(package: Any) -> None:
    if not _claim.may_join():
        return
    if finding.is_for_ddp():
        names.replace_options(package.Fabric, lightning.ONE_DEVICE)
    loops.watch()
    parts = loaders.prepared

    def replace(loader: Any) -> Any:
        if _claim.is_taken():
            from .._data.torch.loaders import find_original
            loader = find_original(loader)
        chosen = loaders.choose_prepared(loader)
        if chosen is not loader:
            fabric.check(package)
        return chosen

    fabric.watch_setups(package, parts.add_model, parts.add_optimizer,
                        parts.add_loader)
    fabric.watch_loops(package, replace)
