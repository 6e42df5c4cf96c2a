# SPDX-License-Identifier: Apache-2.0
"""The exceptions and warnings of this package."""
import warnings
from functools import lru_cache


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
