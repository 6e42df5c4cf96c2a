# SPDX-License-Identifier: Apache-2.0
"""What the user is told. The launcher reads these lines from standard error
(src/hosts/launch/remote.c), and puts the host's name before them."""
from __future__ import annotations

import os
import textwrap
import threading
import time
from typing import Iterable, NoReturn

_ERR_CONFIG = 3  # the exit status, as in src/base/err.h
# So many lines of this width fit into the text of a struct err.
_LINES, _WIDTH = 5, 100

_doing = _detail = ""
_done = _total = 0
_began = 0.0


def _write(line: str) -> None:
    os.write(2, os.fsencode(f"{line}\n"))


def note(text: str) -> None:
    _write(f"note: {text}")


def warn(text: str) -> None:
    _write(f"ebsp-warning {text}")


def name_python(path: str) -> None:
    _write(f"ebsp-python {path}")


def fail(text: str, quoted: str = "") -> NoReturn:
    """The end of a quotation has the cause, so its beginning is dropped."""
    own = textwrap.wrap(text, _WIDTH, break_on_hyphens=False)
    lines = [x for line in quoted.splitlines()
             for x in textwrap.wrap(line, _WIDTH, break_on_hyphens=False)]
    _write("\n".join(lines[min(len(own) - _LINES, -1):] + own))
    os._exit(_ERR_CONFIG)


def _describe_rest() -> str:
    if not 0 < _done < _total:
        return ""
    seconds = (time.monotonic() - _began) * (_total - _done) / _done
    return f", {_done / _total:.0%}, about " + (
        f"{seconds:.0f} s left" if seconds < 90
        else f"{seconds / 60:.0f} min left")


def _tick() -> None:
    while True:
        time.sleep(1)
        _write(f"ebsp-progress {_doing}{_describe_rest()}"
               + (f": {_detail:.60}" if _detail else ""))


def begin(doing: str, total: int = 0) -> None:
    """From the first call on a line tells the progress each second."""
    global _doing, _detail, _done, _total, _began
    if not _doing:
        threading.Thread(target=_tick, daemon=True).start()
    _doing, _detail, _done, _total = doing, "", 0, total
    _began = time.monotonic()


def reach(done: int) -> None:
    global _done
    _done = done


def advance(amount: int) -> None:
    reach(_done + amount)


def add_detail(line: str) -> None:
    global _detail
    _detail = line.strip() or _detail


def shorten(path: object) -> str:
    home, text = os.path.expanduser("~/"), str(path)
    return f"~/{text[len(home):]}" if text.startswith(home) else text


def list_some(names: Iterable[str], most: int = 6) -> str:
    every = list(names)
    rest = f" and {len(every) - most} more" if every[most:] else ""
    return ", ".join(every[:most]) + rest
