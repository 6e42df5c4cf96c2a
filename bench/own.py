#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A PyTorch loop under `ebsp run -p bsp`, against DistributedDataParallel.

  bench/own.py [options]          in a build folder, after `make`

Processes of one thread train three copies of a module in turn, with the same
loop: joined to ebsp, under DDP over gloo, and apart, without communication.
One process apart is the script alone. The PyTorch is that of bench/step.py.

A ratio is the median over the rounds of that round's ratio. Turns are short,
because the speed of a virtual machine changes within seconds.

  --quick            2 rounds of 1 second, cnn:1 and mlp:4
  --cases NET:N,...  default cnn:1,resnet18:1,cnn:2,resnet18:2,mlp:4
  --rounds N         default 11
  --seconds S        of each turn, about; default 0.3
  --ebsp PROGRAM     default ./ebsp, with libebsp.so.1 beside it
  --json FILE        the same figures, and every single one, as JSON
"""
from __future__ import annotations

import argparse
import json
import math
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median
from typing import Any

from script import NO_TORCH, PYTHON, has_torch

HERE = Path(__file__).resolve().parent
NETS = ("cnn", "resnet18", "mlp")

# Freed tensors stay in the process, so no contender pays for page faults.
TUNED = {"OMP_NUM_THREADS": "1", "GLOO_SOCKET_IFNAME": "lo",
         "MALLOC_MMAP_THRESHOLD_": "4000000000",
         "MALLOC_TRIM_THRESHOLD_": "8000000000"}


def read_cases(text: str) -> list[tuple[str, int]]:
    cases = []
    for case in text.split(","):
        net, _, n = case.partition(":")
        if net not in NETS or not n.isdecimal() or int(n) < 1:
            raise argparse.ArgumentTypeError(
                f'"{case}": expected NET:WORKERS with one of {" ".join(NETS)}')
        cases.append((net, int(n)))
    return cases


def read_options() -> argparse.Namespace:
    p = argparse.ArgumentParser(
        description=__doc__, usage=argparse.SUPPRESS,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--quick", action="store_true")
    p.add_argument("--cases", type=read_cases,
                   default="cnn:1,resnet18:1,cnn:2,resnet18:2,mlp:4")
    p.add_argument("--rounds", type=int, default=11)
    p.add_argument("--seconds", type=float, default=0.3)
    p.add_argument("--ebsp", type=Path, default="./ebsp")
    p.add_argument("--json", type=Path)
    if p.parse_args().quick:
        p.set_defaults(cases="cnn:1,mlp:4", rounds=2, seconds=1)
    o = p.parse_args()
    if o.rounds < 1 or not 0 < o.seconds < math.inf:
        p.error("--rounds, --seconds: expected a number above 0")
    return o


def measure(o: argparse.Namespace, net: str, workers: int) -> dict[str, Any]:
    ebsp = o.ebsp.resolve()
    with tempfile.TemporaryDirectory(prefix="ebsp-own-") as folder:
        ran = subprocess.run(
            [ebsp, "run", "-n", str(workers), "-p", "bsp", "-q",
             "--on-worker-loss", "abort", "--", PYTHON,
             HERE / "pytorch/turns.py", net, str(o.rounds), str(o.seconds)],
            cwd=folder, text=True, capture_output=True,
            env={**os.environ, **TUNED,
                 "PYTHONPATH": str(HERE.parent / "python"),
                 "EBSP_LIBRARY": str(ebsp.with_name("libebsp.so.1"))})
        if ran.returncode != 0:
            sys.exit(f"own.py: {net}:{workers}: exit status "
                     f"{ran.returncode}\n{ran.stderr[-2000:]}")
        found = json.loads(Path(folder, "rates.json").read_text())
    medians = {kind: median(rates) for kind, rates in found["rates"].items()}
    ratios = {kind: median(a / b for a, b in zip(found["rates"]["ebsp"], rate))
              for kind, rate in found["rates"].items() if kind != "ebsp"}
    return {"net": net, "workers": workers, "medians": medians,
            "ratios": ratios, **found}


def compare(o: argparse.Namespace) -> list[dict[str, Any]]:
    print(f"samples/s, medians of {o.rounds} rounds of {o.seconds} s")
    print(f"{'network':10} {'workers':>7} {'ebsp':>9} {'apart':>9} {'DDP':>9} "
          f"{'of apart':>8} {'of DDP':>6}")
    rows = []
    for net, workers in o.cases:
        rows.append(measure(o, net, workers))
        ours, apart, ddp = (rows[-1]["medians"].get(kind, math.nan)
                            for kind in ("ebsp", "apart", "ddp"))
        of_apart, of_ddp = (rows[-1]["ratios"].get(kind, math.nan)
                            for kind in ("apart", "ddp"))
        print(f"{net:10} {workers:7} {ours:9.1f} {apart:9.1f} {ddp:9.1f} "
              f"{of_apart:8.3f} {of_ddp:6.2f}".replace("nan", "  -"),
              flush=True)
    print("PyTorch", rows[0]["torch"])
    return rows


def main() -> None:
    o = read_options()
    result: dict[str, Any] = {"benchmark": "own"}
    if has_torch():
        result.update(rounds=o.rounds, seconds=o.seconds, rows=compare(o))
    else:
        result["skipped"] = NO_TORCH
        print("skipped:", result["skipped"])
    if o.json:
        o.json.write_text(json.dumps(result, indent=2) + "\n")


if __name__ == "__main__":
    main()
