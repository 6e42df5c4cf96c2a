# SPDX-License-Identifier: Apache-2.0
"""The interpreters and the environments that a host has."""
from __future__ import annotations

import contextlib
import glob
import os
import re
import subprocess
import sys
from pathlib import Path

from .._host import login

# Where people, and their tools, keep Pythons and environments.
_PLACES = ("~/*", "~/.*", "~/*/.venv", "~/*/venv", "~/*/envs/*", "~/.*/envs/*",
           "~/.virtualenvs/*", "~/.pyenv/versions/*", "/opt/*",
           "~/.local/share/uv/python/*", "~/.cache/ebsp/env/*", "/usr/local")
_CONSTRAINTS = "PIP_CONSTRAINT", "UV_CONSTRAINT", "UV_OVERRIDE"
_SETTING = re.compile(r"(?i)(PIP|UV|SSL_CERT)_.*|\w+_(proxy|CA_BUNDLE)")


def take_login_settings() -> None:
    """ssh runs no login shell, but that is where people set up their indexes,
    proxies and environments."""
    for variables in login.list_environments():
        for name in filter(_SETTING.fullmatch, variables):
            os.environ.setdefault(name, variables[name])
        os.environ["PATH"] = os.pathsep.join(
            x.get("PATH", os.defpath) for x in (os.environ, variables))
    # The user's versions count, and not those of the host's own environment.
    os.environ.update(dict.fromkeys(_CONSTRAINTS, os.devnull))
    os.environ["PATH"] += os.pathsep + os.path.expanduser("~/.local/bin")


def _list_prefixes() -> list[str]:
    folders = [os.path.dirname(x) for x in os.get_exec_path()]
    folders += [x for place in _PLACES
                for x in sorted(glob.glob(os.path.expanduser(place)))]
    return list(dict.fromkeys([sys.prefix, *folders]))


def list_sites(version: str) -> list[str]:
    """The folders with packages for this version of Python."""
    return [x for prefix in _list_prefixes() for x in glob.glob(
        f"{glob.escape(prefix)}/lib/python{version}/*-packages")]


def ask_version(python: str) -> str | None:
    """Such as "3.12"; None if this is no Python that runs."""
    with contextlib.suppress(OSError):
        return subprocess.run(
            [python, "-Ic", "import sys; print(*sys.version_info[:2], sep='.')"
             ], stdin=subprocess.DEVNULL, capture_output=True, text=True,
            check=False).stdout.strip() or None
    return None


def find(version: str) -> str | None:
    paths = (f"{x}/bin/python{version}" for x in _list_prefixes())
    return next((x for x in paths
                 if os.path.exists(x) and ask_version(x) == version), None)


def download(version: str, folder: Path, uv: str | None) -> str | None:
    """Lets uv fetch that Python. It writes to nothing but the folder."""
    if uv:
        subprocess.run([uv, "python", "install", "--install-dir", str(folder),
                        version], stdin=subprocess.DEVNULL, check=False,
                       capture_output=True,
                       env={**os.environ, "UV_PYTHON_INSTALL_BIN": "0"})
    paths = folder.glob(f"cpython-{version}.*/bin/python{version}")
    return next(map(str, paths), None)
