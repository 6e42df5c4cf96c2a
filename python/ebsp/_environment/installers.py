# SPDX-License-Identifier: Apache-2.0
"""Calls pip or uv, with the host's own settings for package indexes."""
from __future__ import annotations

import enum
import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Iterable

from . import user
from .packages import normalize

_HAS_NO_ANSWER = re.compile(
    r"Retrying \(|Could not fetch URL|Failed to fetch|error sending request")
_LACKS = re.compile("No matching distribution|No solution found")
_INDEX_OF_UV = re.compile(r"index(?![-_]strategy)|offline", re.IGNORECASE)
# Lines of pip and uv. A complaint is no failure while the giver may help.
_BEGINS_PACKAGE = "Collecting", "Processing", " Downloaded"
_COMPLAINTS = "ERROR", "WARNING", "error", "  "
# Which lines of a failure are worth quoting.
_CHATTER = re.compile(r"\s*(Collecting|Downloading|Using|Processing|Looking|"
                      r"Obtaining|\[notice\]|━|$)")


class Result(enum.Enum):
    DONE = enum.auto()
    LACKS = enum.auto()  # the index has no wheel of a package
    NO_ANSWER = enum.auto()  # from the index


def _read_settings_of_uv() -> str:
    home = os.getenv("XDG_CONFIG_HOME") or os.path.expanduser("~/.config")
    files = (Path(os.getenv("UV_CONFIG_FILE") or f"{home}/uv/uv.toml"),
             Path("/etc/uv/uv.toml"))
    return " ".join([*(x.read_text() for x in files if x.is_file()),
                     *(x for x in os.environ if x.startswith("UV_"))])


class Installer:
    """uv is faster, but does not read the settings of pip. So it is used only
    if it has an index of its own, or if pip has no settings."""

    def __init__(self, python: str, log: Path, lock: int) -> None:
        """An installer keeps `lock`, because it may outlive this process."""
        self._log, self._lock = log, lock
        self.output = ""  # of the last call
        self._pip = pip = [python, "-m", "pip", "--disable-pip-version-check"]
        of_pip = subprocess.run([*pip, "config", "list"], capture_output=True,
                                text=True, check=False).stdout
        has_settings = any("constraint" not in x for x in of_pip.splitlines())
        uv = shutil.which("uv")
        if uv and (_INDEX_OF_UV.search(_read_settings_of_uv())
                   or not has_settings):
            target = ["--python", python]
            self._install = [uv, "pip", "install", *target,
                             "--index-strategy", "unsafe-best-match"]
            self._uninstall = [uv, "pip", "uninstall", *target]
            self.by_hand = f"uv pip install -p {user.shorten(python)}"
        else:
            self._install = [*pip, "install", "--no-user", "--no-compile",
                             "--no-input", "--retries", "2"]
            self._uninstall = [*pip, "uninstall", "--yes"]
            self.by_hand = f"{user.shorten(python)} -m pip install"

    def _call(self, command: list[str]) -> bool:
        lines = []
        with subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT, text=True, errors="replace",
                cwd=self._log.parent, pass_fds=[self._lock]) as process:
            for line in process.stdout or ():
                if not line.startswith(_COMPLAINTS):
                    user.add_detail(line)
                user.advance(line.startswith(_BEGINS_PACKAGE))
                lines.append(line)
        with self._log.open("a", encoding="utf-8") as log:
            log.writelines(lines)
        self.output = "".join(x for x in lines if not _CHATTER.match(x))
        return process.returncode == 0

    def list_versions(self, name: str, *options: str) -> list[str]:
        """Only pip can tell them."""
        said = subprocess.run(
            [*self._pip, "index", "versions", "--pre", "--retries", "1",
             *options, name], stdin=subprocess.DEVNULL, capture_output=True,
            text=True, check=False).stdout
        return re.findall(r"[^\s,]+", said.partition("Available versions:")[2]
                          .partition("\n")[0])

    def try_install(self, *words: str, may_build: bool = False) -> Result:
        """A build from the source needs compilers as a rule. So the giver
        sends such a package as it is installed there."""
        only = () if may_build else ("--only-binary", ":all:")
        if self._call([*self._install, *only, *words]):
            return Result.DONE
        lacks = _LACKS.search(self.output)
        # pip goes on without an index that is dead, and any other one has pip.
        if _HAS_NO_ANSWER.search(self.output) and not (
                lacks and self.list_versions("pip")):
            return Result.NO_ANSWER
        if not lacks:
            self.fail("the installer has failed")
        return Result.LACKS

    def find_lacking(self, names: list[str]) -> str:
        """After LACKS, the package that the installer has named last."""
        named = map(normalize, re.findall(r"([\w.-]+)==", self.output)[::-1])
        lacking = next((x for x in named if x in names), None)
        if not lacking:
            self.fail("the installer has failed")
        return str(lacking)

    def install_files(self, wheels: Iterable[Path]) -> None:
        if not self._call([*self._install, "--no-index", "--no-deps",
                           "--force-reinstall", *map(str, wheels)]):
            self.fail("the installer has failed")

    def uninstall(self, names: Iterable[str]) -> None:
        names = list(names)
        if names and not self._call([*self._uninstall, *names]):
            self.fail("the installer has failed")

    def fail(self, text: str, quoted: str = "") -> None:
        user.fail(f"{text}; see {user.shorten(self._log)} there",
                  quoted or self.output)
