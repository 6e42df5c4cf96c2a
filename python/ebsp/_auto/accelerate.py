# SPDX-License-Identifier: Apache-2.0
"""Joins a loop on what an Accelerator has prepared."""
from __future__ import annotations

from typing import Any

from .._libraries import accelerate
from . import claim
from .loops import Parts


def install(package: Any) -> None:
    if not claim.is_open():
        return
    parts = Parts()
    joined: dict[int, Any] = {}  # by the id of the script's loader

    def replace(loader: Any, trains: bool) -> Any:
        if parts.has_loader(loader) and (trains or parts.trains(loader)):
            joined[id(loader)] = parts.join(loader)
            accelerate.share_attributes(loader, joined[id(loader)])
        return joined.get(id(loader), loader)

    accelerate.watch_preparations(package, parts.add_model,
                                  parts.add_optimizer, parts.add_loader)
    accelerate.watch_loops(package, replace, parts.refuse_pass)
