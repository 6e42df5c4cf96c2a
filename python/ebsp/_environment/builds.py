# SPDX-License-Identifier: Apache-2.0
"""Which builds of PyTorch fit the cards of this host.

A table puts the builds in order, because each is a download of gigabytes. A
test on the card decides. The build "" is the one that an index gives for a
version without a suffix.
"""
from __future__ import annotations

import contextlib
import os
import re
import subprocess
from pathlib import Path
from typing import NamedTuple

INDEX = "https://download.pytorch.org/whl/"

_CUDA_BUILDS = ("cu134", "cu132", "cu130", "cu129", "cu128", "cu126", "cu124",
                "cu121", "cu118")


class _Needs(NamedTuple):
    """What the builds since a release of CUDA need."""

    cuda: int
    driver: int
    oldest: float  # compute capability
    newest: float


_NEEDS = (_Needs(130, 580, 7.5, 99), _Needs(128, 525, 7.0, 99),
          _Needs(120, 525, 5.0, 9.9), _Needs(0, 450, 3.7, 9.9))

# A card that another program has filled is no fault of the build.
_TEST = """
import sys, torch
error = "PyTorch finds no card"
for i in range(torch.cuda.device_count()):
    try:
        torch.ones(2, device=f"cuda:{i}").sum().item()
        sys.exit()
    except RuntimeError as e:
        error = None if "out of memory" in str(e) else str(e)
        if not error:
            break
sys.exit(error)
"""


class Cards(NamedTuple):
    driver: int = 0  # of NVIDIA
    capabilities: tuple[float, ...] = ()
    rocm: str = ""  # the build for the installed ROCm

    @property
    def exist(self) -> bool:
        return bool(self.capabilities or self.rocm)

    def fit(self, build: str) -> bool:
        if not self.capabilities:
            return not self.rocm or build.startswith("rocm")
        if not re.fullmatch(r"cu\d+", build):
            return False
        needs = next(x for x in _NEEDS if int(build[2:]) >= x.cuda)
        return self.driver >= needs.driver and all(
            needs.oldest <= x <= needs.newest for x in self.capabilities)

    def list_builds(self, users: str, is_default: bool) -> list[str]:
        """The best comes first. The user has the build `users`, and
        `is_default` says that this is the one without a suffix."""
        if not self.exist:
            return [""] if is_default and users == "cpu" else ["cpu", ""]
        builds = [x for x in (users, self.rocm, *_CUDA_BUILDS) if self.fit(x)]
        if not is_default:
            builds.append("")
        elif self.fit(users):
            builds.insert(0, "")
        return list(dict.fromkeys(builds))

    def test(self, python: str) -> str | None:
        """Returns why the PyTorch of that Python does not work here."""
        trial = subprocess.run(
            [python, "-Ic", _TEST if self.exist else "import torch"],
            stdin=subprocess.DEVNULL, capture_output=True, text=True,
            errors="replace", check=False)
        return trial.stderr or "it crashes" if trial.returncode else None


def _find_nvidia() -> Cards:
    """If no build serves all cards, the newest one counts."""
    text = ""
    with contextlib.suppress(OSError, subprocess.TimeoutExpired):
        text = subprocess.run(
            ["nvidia-smi", "--query-gpu=driver_version,compute_cap",
             "--format=csv,noheader"], stdin=subprocess.DEVNULL,
            capture_output=True, text=True, timeout=60, check=False).stdout
    rows = re.findall(r"^(\d+)[\d.]*, *(\d+\.\d+)", text, re.MULTILINE)
    if not rows:
        return Cards()
    cards = Cards(int(rows[0][0]), tuple(sorted({float(x) for _, x in rows})))
    return (cards if any(map(cards.fit, _CUDA_BUILDS))
            else cards._replace(capabilities=cards.capabilities[-1:]))


def _find_amd() -> Cards:
    """The graphics of a processor have /dev/kfd, too, but seldom ROCm."""
    file = Path("/opt/rocm/.info/version")
    if not (os.path.exists("/dev/kfd") and file.is_file()):
        return Cards()
    return Cards(rocm="rocm" + ".".join(file.read_text().split(".")[:2]))


def find_cards() -> Cards:
    if os.getenv("CUDA_VISIBLE_DEVICES") in ("", "-1"):
        return Cards()
    nvidia = _find_nvidia()
    return nvidia if nvidia.exist else _find_amd()
