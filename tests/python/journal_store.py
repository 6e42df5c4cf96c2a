# SPDX-License-Identifier: Apache-2.0
"""The lead adds a line to the run's journal in each step, and the others try
to spoil it. The argument is the number of epochs. With a file "pause" the lead
waits before it writes its third line, until that file is gone."""
import os
import sys
import time
from pathlib import Path

import numpy as np

import ebsp
from ebsp import _abi, _process

LONG = bytes(range(256)) * 2000 + b"\n"  # more than one piece


def read() -> bytes:
    journal = b""
    while piece := client.read_journal(len(journal)):
        journal += piece
    return journal


def pause() -> None:
    Path("paused").touch()
    while os.path.exists("pause"):
        time.sleep(0.02)


w = np.zeros(2, "f")
expected = None
epochs = int(sys.argv[1])
loop = ebsp.join({"w": w}, 16, 4, epochs)
client = _process._client
for n, _ in enumerate(x for _ in range(ebsp.epoch(), epochs) for x in loop):
    if os.environ["EBSP_RANK"] != "0":
        client.write_journal(0, b"spoilt")
        if _process.is_lockstep():
            assert read().count(b"step\n") >= ebsp.steps()
    else:
        if expected is None:
            expected = read()
            assert expected or not os.path.exists("run/journal")
        if n == 2:
            pause()
        line = b"step\n" if expected else LONG + b"step\n"
        client.write_journal(len(expected), b"a line that is cut off again")
        client.write_journal(len(expected), line)
        expected += line
        client.write_journal(len(expected) + 1, b"beyond the end")
        Path("written").write_text(str(n))
        assert read() == expected
    w += 1
    ebsp.step()
if expected:
    client.write_journal(1, bytes(_abi.JOURNAL_LIMIT))
    assert read() == expected
    Path("expected").write_bytes(expected)
else:
    assert read().startswith(LONG) or not _process.is_lockstep()
Path(f"passed-{os.environ['EBSP_RANK']}").touch()
