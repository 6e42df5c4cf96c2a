# SPDX-License-Identifier: Apache-2.0
"""Spends time in the ways of the arguments: one before the join, one after the
first epoch, and perhaps one at the end. Each lasts until the file go-0, go-1
or go-2 is there."""
import os
import subprocess
import sys
import threading
import time

import numpy as np

import ebsp
from ebsp import _process, _progress
from ebsp._client import policy
from ebsp._membership import states


def count_until(file):
    n = 0
    while not os.path.exists(file):
        time.sleep(0.05)
        yield (n := n + 1)


def nothing(file):
    pass


def prints(file):
    for n in count_until(file):
        print(n)


def in_thread(function, file):
    thread = threading.Thread(target=function, args=(file,))
    thread.start()
    thread.join()


def write(file):
    with open(os.devnull, "wb") as to:
        for _ in count_until(file):
            to.write(bytes(100_000))


def downloads(file):
    with ebsp.main_process_first():
        with open("turns", "a") as turns:
            print(file, ebsp.evaluates() if _process._run else "", file=turns)
        in_thread(write, file)


def lags(file):
    if os.environ["EBSP_RANK"] == "0":
        list(count_until(file))
    meets(file)


def meets(file):
    """The two later ones of three workers are in the block at once."""
    os.environ.pop("EBSP_SCRIPT_SEED")  # as `import ebsp.torch` does
    with ebsp.main_process_first():
        if not os.path.exists("cache"):
            print("first")
            list(count_until(file))
            os.mkdir("cache")
            return
        try:
            os.mkdir("second")
            list(count_until("third"))
        except FileExistsError:
            os.mkdir("third")


def sums(file):
    with ebsp.main_process_first():
        print("sum", ebsp.sum(1))


def asks(file):
    with ebsp.main_process_first():
        if not _process.is_lockstep():
            policy.ask_for_lockstep()


def hangs(file):
    in_thread(prints, file)


def blocks(file):
    with ebsp.main_process_first():
        list(count_until(file))


def tracks(file):
    """Its command reads as much as a large program does at its start."""
    subprocess.Popen(["sh", "-c", "while sleep 0.5; do echo >>beats; "
                      "cmp -n 500000 /dev/zero /dev/full; done"])


def copies(file):
    """The final state is collected until go-0, and copied until go-1."""
    def write_late(*args):
        list(count_until(file))
        return write_state(*args)

    def fill_slowly(*args):
        for size in fill(*args):
            yield size
            yield from (0 for _ in count_until("go-1"))

    write_state, states._write = states._write, write_late
    fill, states._fill = states._fill, fill_slowly


def counts(file):
    with _progress.show(_process._client, "it reads on") as advance:
        for n in count_until(file):
            advance(n, 100_000)


before, between, *after = (globals()[x] for x in sys.argv[1:])
before("go-0")
w = np.zeros(int(os.getenv("SIZE", 4)), np.float32)
batches = ebsp.join({"w": w}, 160, batch=8, epochs=2)
for epoch in range(2):
    for _ in batches:
        w += 1
        ebsp.step()
    if epoch == 0:
        between("go-1")
for way in after:
    way("go-2")
