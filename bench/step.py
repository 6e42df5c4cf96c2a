#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""One training step of ebsp against the same network in PyTorch, side by side.

  bench/step.py [options]          in a build folder, after `make bench/step`

Both run in turn (A B A B ...), pinned to the same processors, and the medians
over the rounds are compared.  The ratio is that against PyTorch's faster mode.
The opponent is bench/pytorch/step.py, run by the Python that EBSP_TORCH_PYTHON
names, or else by that of tests/newest-python.  Without PyTorch only ebsp is
measured.

  --quick            2 rounds of lenet and mlp, one thread, no compiling
  --nets A,B,...     of lenet alexs alexl mlp resnet20 resnet56 resnet18-224
                     resnet50-224; default all but resnet56
  --modes A,B        of PyTorch: eager, compiled; default both
  --threads 1,2      numbers of threads
  --rounds N         default 3
  --seconds S        of each measurement, at least; default 1
  --clock WHICH      wall (default), or processor: processor time divided by the
                     threads, where other load disturbs the wall clock
  --tune HOW         off, quick (default) or full: see ebsp-train(1)
  --step PROGRAM     default ./bench/step
  --opponent DIR     the folder of PyTorch's step.py, or "" for none; default
                     EBSP_TORCH_BENCH, or else bench/pytorch
  --json FILE        the same figures, and every single one, as JSON
"""
import argparse
import json
import os
import re
import statistics

from script import (BATCH, JOBS, NETS, OPPONENT, PYTHON, Opponent, execute,
                    positive, usable_opponent)

MODES = ["eager", "compiled"]


def options():
    p = argparse.ArgumentParser(
        description=__doc__, usage=argparse.SUPPRESS,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--quick", action="store_true")
    p.add_argument("--nets", default=",".join(NETS))
    p.add_argument("--modes", default=",".join(MODES))
    p.add_argument("--threads", default="")
    p.add_argument("--rounds", type=positive(int), default=3)
    p.add_argument("--seconds", type=positive(float), default=1)
    p.add_argument("--clock", choices=["wall", "processor"], default="wall")
    p.add_argument("--tune", choices=["off", "quick", "full"], default="quick")
    p.add_argument("--step", default="./bench/step")
    p.add_argument("--opponent", default=OPPONENT)
    p.add_argument("--json")
    if p.parse_args().quick:
        p.set_defaults(nets="lenet,mlp", modes="eager", rounds=2)
    o = p.parse_args()
    cores = len(os.sched_getaffinity(0))
    default = "1" if o.quick or cores < 2 else "1,2"
    try:
        o.threads = [positive(int)(t) for t in (o.threads or default).split(",")]
    except argparse.ArgumentTypeError as e:
        p.error(f"--threads: {e}")
    o.opponent = usable_opponent(p, o.opponent, "step.py")
    o.nets = o.nets.split(",")
    for net in o.nets:
        if net not in BATCH:
            p.error(f'no network "{net}", expected some of {" ".join(BATCH)}')
    o.modes = o.modes.split(",")
    if not set(o.modes) <= set(MODES):
        p.error(f'--modes: expected some of {" ".join(MODES)}')
    if max(o.threads) > cores:
        p.error(f"--threads: expected at most {cores}, the processors here")
    return o


def pinned(threads):
    """The last processors: the first serves most interrupts."""
    cores = sorted(os.sched_getaffinity(0))[-threads:]
    return ["taskset", "-c", ",".join(map(str, cores))]


def environment(o, **more):
    """Threads that wait for each other spin, which is no work."""
    passive = {"OMP_WAIT_POLICY": "passive"} if o.clock == "processor" else {}
    return {**os.environ, **passive, **more}


def run_ours(o, net, threads, ways):
    command = pinned(threads) + [
        o.step, os.path.join(JOBS, net + ".json"), "--batch", str(BATCH[net]),
        "--threads", str(threads), "--seconds", str(o.seconds), "--clock",
        o.clock, "--verbose"]
    command += ["--ways", ways] if ways else ["--tune", o.tune]
    text, other = execute(command, environment(o))
    found = re.search(r"^ways +(\S.*)$", text, re.M)
    rate = re.search(r"([\d.]+) samples/s", text)
    return float(rate[1]), other, found[1] if found else None


def start_opponent(o, threads):
    return Opponent(
        pinned(threads) + [
            PYTHON, os.path.join(o.opponent, "step.py"), "--threads",
            str(threads), "--secs", str(o.seconds), "--clock", o.clock],
        environment(o, OMP_NUM_THREADS=str(threads)))


def compare(o, net, threads, opponent, modes):
    """All rounds of one network; the ways are chosen once, in the first."""
    row = {"net": net, "batch": BATCH[net], "threads": threads,
           "clock": o.clock, "other_load": 0.0, "ways": None}
    rates = {who: [] for who in ["ebsp", *modes]}
    for _ in range(o.rounds):
        rate, other, ways = run_ours(o, net, threads, row["ways"])
        rates["ebsp"].append(rate)
        row["ways"] = row["ways"] or ways
        row["other_load"] = max(row["other_load"], round(other, 2))
        for mode in modes:
            rates[mode].append(float(opponent.ask(f"{net} {mode}")))
    medians = {who: statistics.median(rates[who]) for who in rates}
    if modes:
        row["ratio"] = round(medians["ebsp"] / max(map(medians.get, modes)), 3)
    return {**row, "medians": medians, "rates": rates}


def print_row(row):
    nan = float("nan")
    rates = " ".join(f"{row['medians'].get(who, nan):9.1f}"
                     for who in ["ebsp", *MODES])
    print(f"{row['net']:12} {row['threads']:7} {rates} "
          f"{row.get('ratio', nan):6.2f} "
          f"{row['other_load']:6.2f}".replace("nan", "  -"), flush=True)


def main():
    o = options()
    rows, opponent, torch, modes = [], None, None, []
    print(f"samples/s, {o.clock} clock, medians of {o.rounds} rounds; "
          "\"others\": processors busy with other things, at most")
    print(f"{'network':12} {'threads':>7} {'ebsp':>9} {'eager':>9} "
          f"{'compiled':>9} {'ratio':>6} {'others':>6}")
    for threads in o.threads:
        if o.opponent:
            opponent = start_opponent(o, threads)
            torch = opponent.read()
            modes = o.modes
        for net in o.nets:
            rows.append(compare(o, net, threads, opponent, modes))
            print_row(rows[-1])
        if opponent:
            opponent.close()
    if torch:
        print(torch)
    if o.json:
        with open(o.json, "w") as f:
            json.dump({"benchmark": "step", "rounds": o.rounds,
                       "seconds": o.seconds, "tune": o.tune, "torch": torch,
                       "rows": rows}, f, indent=2)
            f.write("\n")


if __name__ == "__main__":
    main()
