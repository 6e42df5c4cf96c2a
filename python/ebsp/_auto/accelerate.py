# SPDX-License-Identifier: Apache-2.0
"""Joins a loop on what an Accelerator has prepared."""
from __future__ import annotations

from typing import Any

from .. import _claim
from .._follow import readings
from .._patch import accelerate
from . import loaders, loops


def install(package: Any) -> None:
    if not _claim.may_join():
        return
    loops.watch()
    parts = loaders.prepared

    def replace(loader: Any, resumes: bool) -> Any:
        chosen = loaders.choose_prepared(loader, resumes)
        if chosen is not loader:
            accelerate.share_attributes(loader, chosen)
        return chosen

    accelerate.watch_preparations(package, parts.add_model,
                                  parts.add_optimizer, parts.add_loader)
    accelerate.watch_loops(package, replace, readings.defer)
