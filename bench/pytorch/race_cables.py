# SPDX-License-Identifier: Apache-2.0
"""The log in which a worker of race_routes.py notes its steps."""
from __future__ import annotations

import json
import os
import re
import time
from pathlib import Path

BATCH = 96
STEPS = 1000  # The race ends a script long before this step.


def read_counters() -> list[tuple[int, int]]:
    """The bytes that each host has sent and received so far."""
    ports = re.findall(r"port(\d+): *(\d+)(?: +\d+){7} +(\d+)",
                       Path("counters").read_text())
    return [(int(sent), int(received))
            for _, sent, received in sorted(ports, key=lambda p: int(p[0]))]


class Log:
    def __init__(self, series: str) -> None:
        self.path = Path(f"log-{series}-{os.getpid()}")
        self.host = next(int(path.name.partition("-")[2])
                         for path in Path().glob("host-*")
                         if path.samefile("/proc/self/ns/net"))

    def note_step(self) -> None:
        line = json.dumps([time.monotonic(), self.host, read_counters()])
        with self.path.open("a") as file:
            print(line, file=file)
