#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""How well does -p auto choose?  It is held against the best of some policies
that one might pick by hand, by the virtual time until an accuracy.

  bench/choice.py [options]        in a build folder, after `make`

A case is one of the installed scenarios with one of two networks, on generated
digits.  Times are means over the seeds.  The policies by hand that only save
traffic run in the scenarios that have a link.  The last line says in how many
cases auto is the best or at most 10 % slower.  It takes some minutes of one
processor; interrupted, the same command goes on where it was.

  --quick            one network, one seed and two scenarios
  --seeds N          default 6
  --seed S           the first one; default 101
  --work DIR         where the measurements are kept; default ./choice
  --ebsp PROGRAM     default ./ebsp
  --json FILE        the same figures as JSON
"""
import argparse
import json
import statistics
import subprocess
import sys
from pathlib import Path
from typing import Any

from advice import GOOD, TOP, target_times
from script import positive

ALWAYS = ["auto", "bsp", "balance", "backup", "asp", "elasticbsp:balance=1"]
ON_LINKS = ["balance:bits=8", "balance:bits=4", "balance:bits=4,steps=4",
            "balance:bits=4,steps=16", "local:steps=10",
            "fedbuff:k=2,steps=10"]
HEAD = [{"type": "dense", "units": 100}, {"type": "relu"},
        {"type": "dense", "units": 10}, {"type": "softmax_cross_entropy"}]
CONVOLUTION = [{"type": "conv2d", "filters": 16, "kernel": 5, "stride": 2},
               {"type": "relu"}, {"type": "maxpool", "kernel": 2}]
# The layers that replace those of lenet5-digits, and the target accuracy.
NETWORKS: dict[str, tuple[list[Any], float]] = {
    "perceptron": ([{"type": "flatten"}, *HEAD], 0.88),
    "cnn": ([*CONVOLUTION, {"type": "flatten"}, *HEAD], 0.88)}


def write_job(o: argparse.Namespace, network: str) -> Path:
    job = json.loads(Path(TOP, "models/lenet5-digits.json").read_text())
    job.update(name=network, layers=NETWORKS[network][0], global_batch=64,
               epochs=3, eval_every=0.1, schedule={"type": "constant"})
    job["data"].update(limit_train=4096, limit_test=400)
    path: Path = o.work / f"{network}.json"
    path.write_text(json.dumps(job))
    return path


def compare(o: argparse.Namespace, network: str, path: Path) -> dict[str, Any]:
    scenario = json.loads(path.read_text())
    has_link = "net" in scenario or "bandwidth" in scenario
    r = subprocess.run(
        [o.ebsp, "bench", write_job(o, network), "--virtual", "--json", "-q",
         "-p", ",".join(ALWAYS + (ON_LINKS if has_link else [])),
         "--scenario", path, "--seeds", str(o.seeds), "--seed", str(o.seed),
         "--target-accuracy", str(NETWORKS[network][1]),
         "-o", o.work / f"{network}-{path.stem}"], stdout=subprocess.PIPE)
    if r.returncode != 0:
        sys.exit(f"ebsp bench {network}: exit status {r.returncode}")
    times = {spec: statistics.fmean(seconds) for spec, seconds
             in target_times(json.loads(r.stdout), path.stem).items()}
    seconds = times.pop("auto")
    best = min(times, key=times.__getitem__)
    print(f"{network:11} {path.stem:15} {seconds:8.2f} s  best: {best:24} "
          f"{times[best]:8.2f} s  {seconds / times[best]:.2f}x", flush=True)
    return {"network": network, "scenario": path.stem, "seconds": seconds,
            "best": best, "best_seconds": times[best]}


def main() -> None:
    p = argparse.ArgumentParser(
        description=__doc__, usage=argparse.SUPPRESS,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--quick", action="store_true")
    p.add_argument("--seeds", type=positive(int), default=6)
    p.add_argument("--seed", type=int, default=101)
    p.add_argument("--work", type=Path, default="choice")
    p.add_argument("--ebsp", default="./ebsp")
    p.add_argument("--json", type=Path)
    o = p.parse_args()
    networks = list(NETWORKS)
    scenarios = sorted(Path(TOP, "scenarios").glob("*.json"))
    if o.quick:
        o.seeds, networks, scenarios = 1, networks[:1], scenarios[::6]
    o.work.mkdir(parents=True, exist_ok=True)
    rows = [compare(o, network, path)
            for network in networks for path in scenarios]
    good = sum(r["seconds"] / r["best_seconds"] <= GOOD for r in rows)
    print(f"good in {good} of {len(rows)} cases")
    if o.json:
        o.json.write_text(json.dumps(
            {"benchmark": "choice", "seed": o.seed, "seeds": o.seeds,
             "rows": rows}, indent=2).replace("Infinity", "null") + "\n")


if __name__ == "__main__":
    main()
