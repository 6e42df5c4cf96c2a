# SPDX-License-Identifier: Apache-2.0
"""Tells a run that the script would join in lockstep."""
from __future__ import annotations

import contextlib
import os
import socket
import struct

from .. import _turns

_PACKET_TRAINER = 18  # as in src/client/packet.h
_GUESSED = "EBSP_HOOK_GUESSED"
_HEAD = struct.Struct("II")


def is_guessed() -> bool:
    """Whether the run has no -p."""
    return os.getenv(_GUESSED) == "1"


def ask_for_lockstep() -> None:
    """A run without -p ends this process, and begins again under balance. Any
    other run lets this call return."""
    if os.environ.get("EBSP_HOOK") != "auto":  # the run expects no trainer
        return
    _turns.give_up()  # the answer may wait for the other workers
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as agent, \
            contextlib.suppress(ConnectionError):
        agent.settimeout(None)  # the script may have set a default
        agent.connect("\0" + os.environ["EBSP_WORKER"])
        agent.send(_HEAD.pack(_PACKET_TRAINER, _HEAD.size))
        if agent.recv(1):
            return
    # The worker has been stopped. An exception would let a `finally` of the
    # script save a model that was never trained.
    os._exit(1)


def confirm_lockstep() -> None:
    """A run without -p may have guessed its policy. It begins again under bsp
    if the script joins without this call."""
    if os.environ.pop(_GUESSED, "") == "1":
        ask_for_lockstep()
