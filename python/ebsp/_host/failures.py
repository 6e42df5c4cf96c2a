# SPDX-License-Identifier: Apache-2.0
"""Names the package, the model or the file that a host may lack.

Any word of an error may be a file. The run shows only one that this host lacks
and the user's machine has.
"""
from __future__ import annotations

import logging
import os
import re
import shutil
import subprocess
import sys
import traceback
from typing import Iterator

from . import login
from .findings import tell

_HUB = "huggingface_hub"
_IN_URL = re.compile(r"https?://[^/\s]+/(?:api/)?(models/|datasets/)?"
                     r"([\w.-]+(?:/[\w.-]+)?)/(?:resolve|revision|tree)/")
_IS_BARRED = re.compile("LocalEntryNotFound|GatedRepo|OfflineMode|Connect")
# A word in quotes, or one with a slash.
_WORD = re.compile(r"""'([^'\n]+)'|"([^"\n]+)"|"""
                   r"""([^\s'",:;()\[\]]*/[^\s'",:;()]+)""")
_FIND = ("import importlib.util, sys; "
         "sys.exit(not importlib.util.find_spec(sys.argv[1]))")
_MOST_WORDS = 20


def _list_chain(error: BaseException | None) -> list[BaseException]:
    chain: list[BaseException] = []
    while error and error not in chain:
        chain.append(error)
        error = error.__cause__ or error.__context__
    return chain


def _find_python_with(module: str) -> str:
    """The interpreter of a login shell, if that has the module; else ""."""
    for variables in login.list_environments():
        python = shutil.which("python3", path=variables.get("PATH", ""))
        if python and python != sys.executable and subprocess.run(
                [python, "-Ec", _FIND, module], stdin=subprocess.DEVNULL,
                capture_output=True, check=False).returncode == 0:
            return python
    return ""


def tell_module(name: str) -> None:
    tell("module", f"{name} {_find_python_with(name.partition('.')[0])}")


def _tell_model(kind: str | None, name: str) -> None:
    """It is told by its folder in the hub's cache."""
    folder = f"{(kind or 'model').rstrip('s/')}s--{name.replace('/', '--')}"
    cache = getattr(sys.modules.get(f"{_HUB}.constants"), "HF_HUB_CACHE", "")
    is_cached = os.path.isdir(f"{cache}/{folder}/snapshots")
    tell("cached" if is_cached else "model", f"{name} {folder}")


class _Retries(logging.Filter):
    """The hub's client tries for minutes, and logs each failed request."""

    def filter(self, record: logging.LogRecord) -> bool:
        text = record.getMessage()
        if "thrown while" in text and (found := _IN_URL.search(text)):
            _tell_model(found[1], found[2])
        return True


def install(module: object) -> None:
    """Is called when the script has imported the hub's client."""
    logging.getLogger(f"{_HUB}.utils._http").addFilter(_Retries())


def _find_download(error: BaseException) -> dict[str, str] | None:
    """The arguments of a download that the host was not able to make."""
    from .._patch.python import read_variables
    if not _IS_BARRED.search(type(error).__name__):
        return None
    calls = (read_variables(x) for x, _ in traceback.walk_tb(
        error.__traceback__) if f"/{_HUB}/" in x.f_code.co_filename)
    return next((x for x in calls if isinstance(x.get("repo_id"), str)), None)


def _list_words(error: BaseException) -> Iterator[str]:
    if isinstance(name := getattr(error, "filename", None), str):
        yield name
    for quoted, doubly, bare in _WORD.findall(str(error)):
        yield quoted or doubly or bare.rstrip(".")


def _list_names(path: str) -> Iterator[str]:
    """The names that a path of this host may have on the user's machine."""
    yield path
    if os.path.isabs(path):
        home = os.path.expanduser("~/")
        if path.startswith(home):
            yield f"~/{path[len(home):]}"
        yield os.path.relpath(path)


def tell_lack(error: BaseException) -> None:
    chain = _list_chain(error)
    for x in filter(None, (error, error.__cause__)):
        if isinstance(x, ImportError):
            names = (getattr(y, "name", None) for y in _list_chain(x)
                     if isinstance(y, ImportError))
            return tell_module(next(filter(None, names), "-"))
    if _HUB in sys.modules:
        for call in filter(None, map(_find_download, chain)):
            if not os.path.lexists(call["repo_id"]):
                tell("file", call["repo_id"])
            _tell_model(call.get("repo_type"), call["repo_id"])
    words = dict.fromkeys(word for x in chain for word in _list_words(x))
    for path in list(words)[:_MOST_WORDS]:
        if "\0" not in path and not os.path.exists(os.path.expanduser(path)):
            for name in _list_names(path):
                tell("file", name)
    return None
