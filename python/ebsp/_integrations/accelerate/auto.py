# SPDX-License-Identifier: Apache-2.0
"""Joins a loop on what an Accelerator has prepared."""
from __future__ import annotations

from typing import Any

from ..._auto import claim
from ..._auto.loops import Parts
from . import accelerate


def install(package: Any) -> None:
    if not claim.may_join():
        return
    parts = Parts()

    def replace(loader: Any, resumes: bool) -> Any:
        chosen = parts.choose(loader, resumes)
        if chosen is not loader:
            accelerate.share_attributes(loader, chosen)
        return chosen

    accelerate.watch_preparations(package, parts.add_model,
                                  parts.add_optimizer, parts.add_loader)
    accelerate.watch_loops(package, replace, parts.refuse_pass)
