#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""How good is the advice?  What `ebsp advise` recommends for each scenario, held
against the times that `ebsp bench --virtual` measures until an accuracy.

  bench/advice.py [options]        in a build folder, after `make`

A recommended policy that is not among the usual ones is measured, too.  Times are
means over the seeds.  The last line says in how many cases the recommended policy
is the best one or at most 10 % slower.  Interrupted, the same command goes on where
it was; with the same --work it shares its runs with experiments/reproduce.

  --quick            digits, one seed and two scenarios only
  --data DIR         folder with mnist/ and cifar-10-batches-bin/ (or its archive):
                     an hour of one processor; without it on generated digits
  --seeds N          default 5
  --seed S           the first one; default 6, for the advice is fitted to 1 to 5
  --policies SPEC... in place of the usual ones
  --median           medians over the seeds in place of means
  --jobs N           runs at once; default one per processor
  --work DIR         where the measurements are kept; default ./advice
  --ebsp PROGRAM     default ./ebsp
  --json FILE        the same figures as JSON
"""
import argparse
import json
import math
import os
import statistics
import subprocess
import sys
from typing import Any, NamedTuple

TOP = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
GOOD = 1.1  # times the shortest time
POLICIES = ["bsp", "asp", "elasticbsp", "backup", "balance",
            "elasticbsp:balance=1"]
SCENARIOS = ["equal", "one-3x-slow", "two-class", "heavy-tail", "periodic",
             "one-2x-slow", "slow-link", "node-lost"]
TEST_IMAGES = 1000
FIRST_SEED = 6


class Network(NamedTuple):
    """An installed job, cut down to one epoch of some seconds."""
    job: str
    global_batch: int
    images: int
    eval_every: float
    target: float


NETWORKS = {"lenet": Network("lenet5-mnist", 128, 19200, 0.1, 0.95),
            "alexnet": Network("alexnet-cifar10", 64, 7680, 0.125, 0.3),
            "digits": Network("lenet5-digits", 128, 7680, 0.125, 0.7)}


def scenario_file(name: str) -> str:
    return os.path.join(TOP, "scenarios", name + ".json")


def ask(o: argparse.Namespace, command: str, network: str,
        more: list[str]) -> dict[str, Any]:
    """What a subcommand of ebsp answers for the job of a network."""
    n = NETWORKS[network]
    words = [o.ebsp, command, os.path.join(TOP, "models", n.job + ".json"),
             "--set", f"global_batch={n.global_batch}",
             "--set", f"data.limit_train={n.images}",
             "--set", f"eval_every={n.eval_every}",
             "--set", f"data.limit_test={TEST_IMAGES}", "--epochs", "1", "--json"]
    if o.data:
        words += ["--data-dir", o.data]
    r = subprocess.run(words + more, stdout=subprocess.PIPE)
    if r.returncode != 0:
        sys.exit(f"ebsp {command} {n.job}: exit status {r.returncode}")
    return dict(json.loads(r.stdout))


def train(o: argparse.Namespace, network: str, policies: list[str],
          scenarios: list[str], seeds: int,
          first_seed: int = FIRST_SEED) -> dict[str, Any]:
    """bench.json of a matrix in virtual time; what is there already is used."""
    os.makedirs(o.work, exist_ok=True)
    more = ["--virtual", "-n", "4", "-p", ",".join(policies),
            "--scenario", ",".join(map(scenario_file, scenarios)),
            "--seeds", str(seeds), "--seed", str(first_seed),
            "--target-accuracy", str(NETWORKS[network].target),
            "-o", os.path.join(o.work, "balance-" + network)]
    return ask(o, "bench", network, more + (["-j", str(o.jobs)] if o.jobs else []))


def target_times(bench: dict[str, Any], scenario: str) -> dict[str, list[float]]:
    """Seconds to the target by policy; infinite for a run that misses it."""
    times: dict[str, list[float]] = {}
    for cell in bench["cells"]:
        if cell["scenario"] == scenario:
            times.setdefault(cell["policy"], []).append(
                cell.get("target_seconds") or math.inf)
    return times


def compare(o: argparse.Namespace, network: str, scenario: str) -> dict[str, Any]:
    policy = ask(o, "advise", network,
                 ["--scenario", scenario_file(scenario)])["recommended"]
    policies = o.policies if policy in o.policies else o.policies + [policy]
    bench = train(o, network, policies, [scenario], 1 if o.quick else o.seeds,
                  o.seed)
    times = {spec: statistics.median(v) if o.median else statistics.fmean(v)
             for spec, v in target_times(bench, scenario).items()}
    best = min(times, key=lambda spec: times[spec])
    return {"job": bench["job"], "scenario": scenario,
            "recommended": policy, "seconds": times[policy],
            "best": best, "best_seconds": times[best]}


def main() -> int:
    p = argparse.ArgumentParser(
        description=__doc__, usage=argparse.SUPPRESS,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--quick", action="store_true")
    p.add_argument("--data")
    p.add_argument("--seeds", type=int, default=5)
    p.add_argument("--seed", type=int, default=FIRST_SEED)
    p.add_argument("--policies", nargs="+", default=POLICIES)
    p.add_argument("--median", action="store_true")
    p.add_argument("--jobs", type=int, default=0)
    p.add_argument("--work", default="advice")
    p.add_argument("--ebsp", default="./ebsp")
    p.add_argument("--json")
    o = p.parse_args()

    networks = ["lenet", "alexnet"] if o.data and not o.quick else ["digits"]
    rows = [compare(o, network, scenario) for network in networks
            for scenario in (SCENARIOS[:2] if o.quick else SCENARIOS)]
    good = 0
    for r in rows:
        ratio = r["seconds"] / r["best_seconds"]
        good += ratio <= GOOD
        print(f"{r['job']:16} {r['scenario']:14} {r['recommended']:28} "
              f"{r['seconds']:8.2f} s  best: {r['best']:24} "
              f"{r['best_seconds']:8.2f} s  {ratio:.2f}x")
    if o.json:
        with open(o.json, "w", encoding="utf-8") as f:
            print(json.dumps(rows, indent=2), file=f)
    print(f"good in {good} of {len(rows)} cases")
    return 0


if __name__ == "__main__":
    sys.exit(main())
