# SPDX-License-Identifier: Apache-2.0
"""Hashes that are the same in every process and on every machine."""
from __future__ import annotations

import hashlib
from typing import Iterable


def digest(parts: Iterable[object]) -> int:
    """64 bits from bytes, and from the text of all other parts."""
    state = hashlib.sha256()
    for part in parts:
        state.update(part if isinstance(part, (bytes, memoryview))
                     else f"{part}\0".encode(errors="replace"))
    return int.from_bytes(state.digest()[:8], "little")


def derive_seed(*numbers: int) -> int:
    """A seed of 32 bits, which every random generator takes."""
    return digest(numbers) >> 32
