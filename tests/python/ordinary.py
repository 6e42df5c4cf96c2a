# SPDX-License-Identifier: Apache-2.0
"""ordinary.py START [OPTION...]: does ordinary things beside a joined loop,
and writes what it has seen into the file "seen", and its weight into "weight".

It never asks for its rank, because the run would then leave its files and its
last lines alone. The file "numbers" has a line for each number from 0 on.
"""
import argparse
import gc
import itertools
import os
import pickle
import sys
import threading
from pathlib import Path

import torch
from torch.utils.data import DataLoader

import ebsp.torch as ebsp

WIDTH = 8  # bytes of a line in "numbers"
BEFORE_JOIN = open, os.remove, torch.save


class Numbers:
    """A loader that does not fork pickles it, with its builtins."""

    remove = os.remove

    def __init__(self):
        self.opener, self.epoch = open, 0

    def __len__(self):
        return 32

    def __getitem__(self, i):
        with self.opener("numbers") as file:
            file.seek(i * WIDTH)
            return torch.tensor([int(file.readline()) / 16])


class Reader(threading.Thread):
    """Reads "numbers" slowly, as an upload would, and notes each jump."""

    def __init__(self):
        super().__init__(daemon=True)
        self.ends, self.jumps = threading.Event(), []

    def run(self):
        with open("numbers", "rb", buffering=0) as file:
            numbers = map(int, iter(lambda: file.read(WIDTH), b""))
            for last, number in itertools.pairwise(numbers):
                if number != last + 1:
                    self.jumps.append((last, number))
                if self.ends.wait(0.002):
                    break


class Debugger:
    """Steps through the caller from now on, as breakpoint() does."""

    def __init__(self):
        self.frame, self.lines = sys._getframe(1), set()
        self.frame.f_trace = self
        sys.settrace(self)

    def __call__(self, frame, event, argument):
        if frame is not self.frame:
            return None
        self.lines.add(frame.f_lineno)
        return self

    def is_in_place(self):
        return sys.gettrace() is self and self.frame.f_trace is self


def use_builtins():
    class Late:
        opener, remove = open, os.remove

    for function in (*BEFORE_JOIN, open, os.remove, Late().opener,
                     Late().remove, Numbers().remove, torch.save,
                     torch.nn.utils.clip_grad_norm_):
        copy = pickle.loads(pickle.dumps(function))
        assert copy.__name__ == function.__name__
    with Late().opener("numbers") as file:
        assert int(file.readline()) == 0


def train(o):
    torch.manual_seed(0)
    model, data, debugger = torch.nn.Linear(1, 1), Numbers(), None
    opt = torch.optim.SGD(model.parameters(), 0.05)
    schedule = torch.optim.lr_scheduler.LambdaLR(opt, lambda i: 1 - i / 16)
    reader = Reader()
    reader.start()
    loader = ebsp.join(model, opt, DataLoader(
        data, 8, shuffle=True, num_workers=1, multiprocessing_context=o.start,
        persistent_workers=o.persistent))
    use_builtins()
    for epoch in range(ebsp.epoch(), o.epochs):
        data.epoch = epoch  # the run looks at a data set that has changed
        for x in loader:
            opt.zero_grad()
            (model(x) - x.square()).square().mean().backward()
            opt.step()
            schedule.step()
            gc.freeze()
            assert not reader.jumps, reader.jumps
            assert not debugger or debugger.is_in_place()
            if o.debugger and not debugger:
                debugger = Debugger()
    reader.ends.set()
    reader.join()
    Path("weight").write_text(f"{model.weight.item()}\n")
    Path("scratch").touch()
    pickle.loads(pickle.dumps(Numbers().remove))("scratch")
    assert not debugger or debugger.is_in_place()
    return {"jumps": reader.jumps, "rate": schedule.get_last_lr(),
            "scratch": os.path.exists("scratch"),
            "stepped": debugger and sorted(debugger.lines)}


def train_with_coverage(o):
    import coverage
    measure = coverage.Coverage(data_file=None, include=[__file__])
    with measure.collect():
        seen = train(o)
    return {**seen, "covered": sorted(measure.get_data().lines(__file__))}


if __name__ == "__main__":
    p = argparse.ArgumentParser()
    p.add_argument("start", choices=["fork", "spawn", "forkserver"])
    p.add_argument("--persistent", action="store_true")
    p.add_argument("--coverage", action="store_true")
    p.add_argument("--debugger", action="store_true")
    p.add_argument("--epochs", type=int, default=3)
    o = p.parse_args()
    seen = (train_with_coverage if o.coverage else train)(o)
    Path("seen").write_text("".join(f"{x}\n" for x in seen.items()))
