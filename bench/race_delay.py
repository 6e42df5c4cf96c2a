# SPDX-License-Identifier: Apache-2.0
"""A long cable, for kernels without tc netem.

  python3 race_delay.py MILLISECONDS DEVICE DEVICE

Makes two TAP devices. A frame that enters one leaves the other so much later.
Unlike a relay of connections, this also delays TCP's acknowledgements.
"""
from __future__ import annotations

import fcntl
import os
import select
import struct
import sys
import time
from collections import deque
from contextlib import suppress

TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
IFF_TAP, IFF_NO_PI, IFF_VNET_HDR = 0x2, 0x1000, 0x4000
TUN_F_CSUM, TUN_F_TSO4 = 0x1, 0x2
MOST_FRAME_BYTES = 1 << 17


def open_tap(name: str) -> int:
    """Its frames have up to 64 KiB, so that Python keeps up with them."""
    fd = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(fd, TUNSETIFF, struct.pack(
        "16sH22x", name.encode(), IFF_TAP | IFF_NO_PI | IFF_VNET_HDR))
    fcntl.ioctl(fd, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4)
    return fd


def main() -> None:
    delay = float(sys.argv[1]) / 1000
    a, b = map(open_tap, sys.argv[2:])
    frames: deque[tuple[float, int, bytes]] = deque()
    while True:
        wait = max(0, frames[0][0] - time.monotonic()) if frames else None
        for fd in select.select([a, b], [], [], wait)[0]:
            frames.append((time.monotonic() + delay, b if fd == a else a,
                           os.read(fd, MOST_FRAME_BYTES)))
        while frames and frames[0][0] <= time.monotonic():
            _, fd, frame = frames.popleft()
            with suppress(OSError):  # A device that is down loses the frame.
                os.write(fd, frame)


if __name__ == "__main__":
    main()
