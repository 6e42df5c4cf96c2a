# SPDX-License-Identifier: Apache-2.0
"""The exceptions of this package."""


class Error(RuntimeError):
    """ebsp cannot do what the program asks for."""

    __module__ = "ebsp"


class Lost(Error):
    """The run is gone, and the program should end."""

    __module__ = "ebsp"
