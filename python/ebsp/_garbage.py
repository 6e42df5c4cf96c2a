# SPDX-License-Identifier: Apache-2.0
"""Pauses Python's collector, which goes over the whole heap when many objects
are made. With PyTorch that takes a fifth of a second."""
from __future__ import annotations

import contextlib
import gc
from typing import Iterator


@contextlib.contextmanager
def uncollected() -> Iterator[None]:
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()
