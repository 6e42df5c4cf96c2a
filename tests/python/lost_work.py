# SPDX-License-Identifier: Apache-2.0
"""Fits a line with momentum, and writes the numbers to the file "model".

Options are NAME=VALUE:
nap    the seconds that a step takes
hold   the step at which all workers wait for the file "go"
hang   the step from which the first process of the last rank waits for it
hanger the rank that hangs in place of the last one
fail   the step at which the first process of each rank fails
failer the only rank that fails
away   with any value, the lead waits for "go" in its evaluation
linger with any value, the last rank waits for "go" after the training
exits  with any value, a handler of SIGTERM calls sys.exit
breaks with any value, a handler of SIGTERM makes the script leave its loops
signal the number of the signal that these two handle in place of SIGTERM
raises the step at which a script sends itself SIGTERM, unless there is "go"
vague  with any value, ebsp.join is not given the number of epochs
saver  with any value, the first attempt to save fails
bad    the sample that cannot be read
give   the seconds that it takes to give the state, or -1 if that fails
"""
import os
import signal
import sys
import time
from pathlib import Path

import numpy as np

import ebsp
from common import wait_for

EPOCHS = 4
OPTIONS = {name: float(x) for name, x in (x.split("=") for x in sys.argv[1:])}


class Slow:
    def state_dict(self):
        time.sleep(OPTIONS.get("give", 0))
        return {}

    def load_state_dict(self, state):
        pass


def hold():
    Path(f"held-{ebsp.rank()}").touch()
    wait_for("go")


def misbehave(rows):
    step, is_first = ebsp.steps(), os.environ["EBSP_RESTARTS"] == "0"
    time.sleep(OPTIONS.get("nap", 0))
    if step == OPTIONS.get("hold"):
        hold()
    if (step >= OPTIONS.get("hang", 1e9) and is_first
            and ebsp.rank() == OPTIONS.get("hanger", ebsp.workers() - 1)):
        hold()
    if (step == OPTIONS.get("fail") and is_first
            and ebsp.rank() == OPTIONS.get("failer", ebsp.rank())):
        raise OSError("a passing fault")
    if step == OPTIONS.get("raises") and not Path("go").exists():
        signal.raise_signal(signal.SIGTERM)
    if OPTIONS.get("bad") in rows:
        raise ValueError("a bad sample")


def save(w):
    if "saver" in OPTIONS and not Path("failed").exists():
        Path("failed").touch()
        raise OSError("a passing fault")
    np.savetxt("model", w)


def main():
    handled = int(OPTIONS.get("signal", signal.SIGTERM))
    if "exits" in OPTIONS:
        signal.signal(handled, lambda *_: sys.exit())
    caught = []
    if "breaks" in OPTIONS:
        signal.signal(handled, lambda number, _: caught.append(number))
    x = np.random.default_rng(0).normal(size=(200, 4))
    y, w = x @ [1, 2, 3, 4], np.zeros(4, "f")
    moment = {"v": np.zeros(4, "f")}
    is_lockstep = "EBSP_LOCKSTEP" in os.environ
    batches = ebsp.join({"w": w}, len(x), batch=20,
                        epochs=None if "vague" in OPTIONS else EPOCHS,
                        **({"keep": [moment, Slow()]} if is_lockstep else {}))
    for _ in range(EPOCHS):
        for i in batches:
            misbehave(i)
            gradient = (x[i].T @ (x[i] @ w - y[i]) / len(i)).astype("f")
            if is_lockstep:
                ebsp.combine({"w": gradient})
            moment["v"] = 0.5 * moment["v"] + gradient
            w -= 0.01 * moment["v"]
            ebsp.step()
            if caught:
                break
        if caught:
            break
        if ebsp.evaluates() and "away" in OPTIONS:
            hold()
    if ebsp.evaluates():
        save(w)
    if "linger" in OPTIONS and ebsp.rank() == ebsp.workers() - 1:
        hold()


if __name__ == "__main__":
    main()
