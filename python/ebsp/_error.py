# SPDX-License-Identifier: Apache-2.0
"""The exceptions and warnings of this package."""
import os
import sys
import warnings
from functools import lru_cache
from typing import NoReturn


class Error(RuntimeError):
    """ebsp cannot do what the program asks for."""

    __module__ = "ebsp"


class Lost(Error):
    """The run is gone, and the program should end."""

    __module__ = "ebsp"


@lru_cache(maxsize=None)
def warn(text: str) -> None:
    """Says, once, why the program may train otherwise than it does alone."""
    warnings.warn_explicit(text, UserWarning, "ebsp", 0)


def fail_at_exit(text: str) -> NoReturn:
    """For a function of atexit, whose exception would leave the status 0."""
    sys.stdout.flush()
    print(f"ebsp.Error: {text}", file=sys.stderr, flush=True)
    os._exit(1)


def is_out_of_memory(error: BaseException) -> bool:
    text = str(error)
    return (isinstance(error, MemoryError) or "out of memory" in text
            or "can't allocate memory" in text
            or type(error).__name__ == "OutOfMemoryError")
