# SPDX-License-Identifier: Apache-2.0
"""Hands the result of the proof to `ebsp check`, and ends the script."""
from __future__ import annotations

import json
import os
import sys
from typing import NamedTuple, NoReturn

_FILE = "EBSP_PROOF"  # this variable names the file for the result


class Finding(NamedTuple):
    verdict: str  # "ok", "warning" or "error"
    cause: str | None
    text: str
    advice: str = ""
    difference: float | None = None


WHOLE = Finding("ok", None, "each mini-batch goes whole to one worker, so "
                "there is no cut that could change the gradient")


def is_asked() -> bool:
    return bool(os.environ.get(_FILE))


def is_for_ddp() -> bool:
    """Whether the script would run under `ebsp run --ddp`."""
    return is_asked() and bool(os.environ.get("EBSP_PROOF_DDP"))


def conclude(finding: Finding) -> NoReturn:
    """No handler of the script runs, so none can save a model."""
    with open(os.environ[_FILE], "w", encoding="utf-8") as file:
        json.dump(finding._asdict(), file)
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(0)


def give_up(reason: str, advice: str = "") -> NoReturn:
    conclude(Finding("warning", "not_compared",
                     f"nothing was compared, because {reason}", advice))
