# SPDX-License-Identifier: Apache-2.0
"""Tells the run at the join how much main memory the script will need."""
from __future__ import annotations

import mmap
from pathlib import Path

from .. import _abi
from .client import Client


def _count_private_bytes() -> int:
    """Pages of files do not count, because the kernel can drop them."""
    try:
        pages = Path("/proc/self/statm").read_text().split()
    except OSError:
        return 0
    return (int(pages[1]) - int(pages[2])) * mmap.PAGESIZE


def tell_needs(client: Client, state: int, trained: int, growth: int) -> None:
    """All are bytes. The `trained` values in main memory may not be resident
    before their first update, and the first step will allocate `growth`."""
    client.report(_abi.REPORT_OWN_MEMORY,
                  samples=max(_count_private_bytes(), trained) + growth)
    client.report(_abi.REPORT_STATE_SIZE, samples=state)
