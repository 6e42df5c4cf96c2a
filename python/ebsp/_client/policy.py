# SPDX-License-Identifier: Apache-2.0
"""Tells a run that the script can join only in lockstep."""
from __future__ import annotations

import contextlib
import os
import socket
import struct
from pathlib import Path

from .. import _turns

_PACKET_TRAINER = 18  # as in src/client/packet.h
_HEAD = struct.Struct("II")


def find_example(name: str) -> Path:
    """The path of an example in the source or the installation that this
    package is part of. Where there is none, it is relative to the prefix."""
    package = Path(__file__).resolve().parents[1]
    installed = Path("share/doc/ebsp/examples", name)
    places = [package.parent.parent / "examples" / name,
              *(prefix / installed for prefix in package.parents)]
    return next(filter(os.path.isfile, places), installed)


def ask_for_lockstep(advice: str = "") -> None:
    """A run without -p ends this process, and begins again under balance.

    Any other run fails and shows `advice`. Without advice it lets this call
    return instead.
    """
    if os.environ.get("EBSP_HOOK") != "auto":  # the run expects no trainer
        return
    _turns.give_up()  # the answer may wait for the other workers
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as agent, \
            contextlib.suppress(ConnectionError):
        agent.settimeout(None)  # the script may have set a default
        agent.connect("\0" + os.environ["EBSP_WORKER"])
        agent.send(_HEAD.pack(_PACKET_TRAINER, _HEAD.size)
                   + os.fsencode(advice))
        if agent.recv(1):
            return
    # The worker has been stopped. An exception would let a `finally` of the
    # script save a model that was never trained.
    os._exit(1)


def confirm_lockstep() -> None:
    """A run without -p may have guessed its policy. It begins again under bsp
    if the script joins without this call."""
    if os.environ.pop("EBSP_HOOK_GUESSED", "") == "1":
        ask_for_lockstep()
