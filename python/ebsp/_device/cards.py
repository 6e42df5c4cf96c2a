# SPDX-License-Identifier: Apache-2.0
"""Tells the run on which cards the model really is, and warns if the worker
has got others."""
from __future__ import annotations

import os
import platform
from pathlib import Path
from typing import Any, Sequence

import torch

from .. import _abi
from .._client.client import Client
from .._digest import digest
from .._error import warn
from .._process import get_rank
from .memory import find_gpus

_CUDA = "CUDA_VISIBLE_DEVICES"
_reported: set[torch.device] = set()  # also by earlier trainings


def report(client: Client, devices: Sequence[torch.device]) -> None:
    variable, _, given = os.getenv("EBSP_GPUS", _CUDA).partition("=")
    if given and all(x.type == "cpu" for x in devices):
        warn(f"worker {get_rank()} has got a GPU, but computes on the "
             "processors: move the model to the GPU before the training, and "
             "check that this PyTorch supports it")
    for device in devices:
        if device in _reported or not (gpus := find_gpus(device)):
            continue
        _reported.add(device)
        entry = _find_entry(variable, device.index or 0)
        is_stray = bool(given) and entry not in given.split(",")
        if is_stray:
            warn(f"the script has changed the variable {variable}, so worker "
                 f"{get_rank()} uses GPU {entry} in place of {given}: leave "
                 "that variable to ebsp, and choose GPUs with --gpu-groups")
        may_share = "EBSP_GPUS_SHARED" in os.environ and not is_stray
        card = gpus.get_device_properties(device)
        client.report(_abi.REPORT_CARD, _name(card, entry),
                      0 if may_share else _identify(card, entry))


def _find_entry(variable: str, index: int) -> str:
    """What the list of visible devices calls the device with this index."""
    entries = os.getenv(variable, "").replace(",", " ").split()
    return entries[index] if index < len(entries) else str(index)


def _name(card: Any, entry: str) -> str:
    """nvidia-smi may number the cards otherwise, but shows their UUIDs."""
    parts = [card.name, f"{card.total_memory / 2**30:.3g} GiB"]
    if hasattr(card, "uuid"):
        parts.append(f"UUID {card.uuid!s:.8}")
    return f"GPU {entry:.12} ({', '.join(parts)})"


def _identify(card: Any, entry: str) -> int:
    """PyTorch may know no UUID of an Intel card. The parts of a partitioned
    card may all have the same, and so may cheap cards of one make."""
    if entry.startswith("MIG-") or not hasattr(card, "uuid"):
        return digest([_read_boot(), platform.node(), entry])
    return digest([_read_boot(), card.uuid, *(
        getattr(card, x, 0) for x in ("pci_domain_id", "pci_bus_id"))])


def _read_boot() -> str:
    """Is the same in all containers of a machine."""
    try:
        return Path("/proc/sys/kernel/random/boot_id").read_text()
    except OSError:
        return platform.node()
