# SPDX-License-Identifier: Apache-2.0
"""Which builds of PyTorch, such as "cu126", fit the cards of this host.

The indexes tell which builds a release has. The driver rules out some of them,
because each is a download of gigabytes. A test on the cards decides.
"""
from __future__ import annotations

import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Iterable, NamedTuple

from . import user

INDEX = "https://download.pytorch.org/whl/"

_HIDDEN = "none"  # see find_cards
_KINDS = {"CUDA": "cu", "HIP": "rocm", "ROCR": "rocm", "ZE": "xpu"}
_NO_CARD = 6, 9  # exit statuses of nvidia-smi: it finds none, or no driver
_WSL = "/usr/lib/wsl/lib"  # which the PATH of ssh lacks

# A card that another program has filled is no fault of the build.
_TEST = """
import sys, torch
device = sys.argv[1]
for i in range(getattr(torch, device).device_count() or sys.exit(
        "PyTorch finds no card")):
    try:
        x = torch.ones(2, 2, device=f"{device}:{i}")
        if (x @ x).sum().item() != 8:
            raise RuntimeError("it computes a wrong product")
    except RuntimeError as error:
        if "out of memory" not in str(error):
            sys.exit(f"card {i}: " + str(error).partition("\\n")[0])
"""


class Cards(NamedTuple):
    kind: str = "cpu"  # with which the names of their builds begin
    variable: str = ""  # of the environment, which chooses among them
    cuda: int = 99  # the newest major release that the driver runs
    models: tuple[str, ...] = ()

    def describe(self) -> str:
        """Hosts with the same description can use the same build."""
        return ascii((self.kind, self.cuda, self.models,
                      self.models[1:] and os.getenv(self.variable)))

    def fit(self, build: str) -> bool:
        return self.kind == "cpu" or self._is_of_kind(build) and not (
            self._is_too_new(build))

    def _is_of_kind(self, build: str) -> bool:
        return bool(re.fullmatch(rf"{self.kind}[\d.]*", build))

    def _is_too_new(self, build: str) -> bool:
        return self.kind == "cu" and int(build[2:]) // 10 > self.cuda

    def choose(self, builds: Iterable[str], users: str) -> list[str]:
        """The user's build comes first, and then the newest."""
        return sorted(
            filter(self.fit, filter(self._is_of_kind, {users, *builds})),
            key=lambda x: (x == users, [*map(int, re.findall(r"\d+", x))]),
            reverse=True)

    def test(self, python: str) -> str | None:
        """Returns why the PyTorch of that Python does not work here."""
        trial = subprocess.run(
            [python, "-Ic", "import torch" if self.kind == "cpu" else _TEST,
             "xpu" if self.kind == "xpu" else "cuda"],
            stdin=subprocess.DEVNULL, capture_output=True, text=True,
            errors="replace", check=False)
        return trial.stderr or "it crashes" if trial.returncode else None

    def advise(self, builds: Iterable[str], has_tested: bool) -> str:
        """None of these builds works."""
        newer = sorted(filter(self._is_too_new,
                              filter(self._is_of_kind, builds)))
        remedies = [
            (newer, f"update its driver, which is too old for "
             f"{', '.join(newer)}"),
            (newer or has_tested, "install an older PyTorch on this machine"),
            (has_tested and self.models[1:],
             "name its other cards with gpu_groups= behind the host"),
            (has_tested and self.kind in ("rocm", "xpu"),
             f"hide its card with --env {self.variable}=-1")]
        return ", or ".join(x for applies, x in remedies if applies) or (
            "install it in any environment of the host")


def _has_nvidia_device() -> bool:
    """The first two are those of its driver and of WSL."""
    return any(map(os.path.exists, ("/dev/nvidiactl", "/dev/dxg"))) or any(
        x.read_text() == "0x10de\n"
        for x in Path("/sys/bus/pci/devices").glob("*/vendor"))


def _ask_nvidia(smi: str) -> Cards:
    answer = subprocess.run(
        [smi, "-q"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
    cuda = re.search(r"^CUDA .*Version *: *(\d+)", answer.stdout, re.MULTILINE)
    if answer.returncode in _NO_CARD and not _has_nvidia_device():
        return Cards()  # it shares its software with hosts that have cards
    if answer.returncode or not cuda:
        user.fail("nvidia-smi cannot tell its cards: restart the host if its "
                  "driver was updated, or else install that anew",
                  answer.stdout)
    return Cards("cu", "CUDA_VISIBLE_DEVICES", int(cuda[1]), tuple(
        re.findall(r"Product Name *: *(.*)", answer.stdout)))


def find_cards(variable: str) -> Cards:
    """ebsp has looked for the cards that the workers will get, and this
    variable names them. It is empty if there was no device, and _HIDDEN if the
    user hides them. A device is missing, too, if its driver is broken."""
    if variable == _HIDDEN:
        return Cards()
    kind = _KINDS.get(variable.partition("_")[0], "cpu")
    smi = shutil.which("nvidia-smi") or shutil.which("nvidia-smi", path=_WSL)
    if smi and kind in ("cu", "cpu"):
        return _ask_nvidia(smi)
    # --env sets the variable on all hosts.
    return (Cards() if kind == "cu" and not _has_nvidia_device()
            else Cards(kind, variable))
