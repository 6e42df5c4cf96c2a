# SPDX-License-Identifier: Apache-2.0
"""Runs the paper's experiments with ebsp."""
import json
import os
import subprocess
import sys
from collections.abc import Sequence

from advice import TOP

from .plan import (CONVENTIONS, LIVE_POLICIES, LIVE_SCENARIOS, NETWORKS,
                   RATE_POLICIES, RATES, Bench, Json, Options, conventions,
                   policies, scenarios)


def run(command: list[str]) -> str:
    r = subprocess.run(command, text=True, stdout=subprocess.PIPE)
    if r.returncode != 0:
        sys.exit(f"reproduce: {' '.join(command[:3])} ...: exit status "
                 f"{r.returncode}")
    return r.stdout


def bench(o: Options, job: str, folder: str, policies: list[str],
          scenarios: list[str], more: list[str]) -> Bench:
    """bench.json of a matrix; what is there already is used."""
    command = [o.ebsp, "bench", os.path.join(TOP, "models", job), "-n", "4",
               "--seeds", str(o.seeds), "--json",
               "--out", os.path.join(o.work, folder)] + more
    if o.jobs and "--virtual" in more:
        command += ["--jobs", str(o.jobs)]
    for policy in policies:
        command += ["-p", policy]
    for scenario in scenarios:
        command += ["--scenario",
                    os.path.join(TOP, "scenarios", scenario + ".json")]
    return dict(json.loads(run(command)))


def data_flags(o: Options) -> list[str]:
    return ["--data-dir", o.data] if o.data else []


def train(o: Options, name: str) -> Bench:
    """The matrix of one network."""
    n = NETWORKS[name]
    more = ["--virtual", "--epochs", str(n["epochs"]),
            "--convention", ",".join(conventions(o, name)),
            "--target-accuracy", str(n["target"]),
            "--set", f"eval_every={n['every']}"]
    for pair in n["set"] + (["data.limit_train=4000"] if o.quick else []):
        more += ["--set", pair]
    return bench(o, n["job"] if o.data else n["digits"], name,
                 policies(o, name), scenarios(o, name),
                 more + data_flags(o))


def train_rates(o: Options) -> dict[float, Bench]:
    """A network of dense layers alone at rising learning rates."""
    return {rate: bench(o, "mlp-mnist.json", f"mlp-{rate:g}", RATE_POLICIES,
                        ["equal"],
                        ["--virtual", "--epochs", "1", "--convention",
                         ",".join(CONVENTIONS), "--set", "eval_every=0.25",
                         "--set", "batch=128", "--set", "global_batch=128",
                         "--set", f"optimizer.lr={rate}"]
                        + data_flags(o))
            for rate in RATES}


def live(o: Options) -> list[Bench]:
    """The same small runs live, paced, and in virtual time."""
    n = NETWORKS["lenet"]
    policies = LIVE_POLICIES[:2] if o.quick else LIVE_POLICIES
    more = ["--epochs", "1", "--set", "eval_every=0", "--set", "batch=64",
            "--set", "global_batch=64", "--set", "optimizer.lr=0.0125",
            "--set", f"data.limit_train={2560 if o.quick else 12800}"]
    more += data_flags(o)
    job = n["job"] if o.data else n["digits"]
    return [bench(o, job, "live", policies, LIVE_SCENARIOS, more),
            bench(o, job, "live-virtual", policies, LIVE_SCENARIOS,
                  more + ["--virtual"])]


def simulate(o: Options, workers: int, speeds: str, policies: list[str],
             more: Sequence[str] = ()) -> list[Json]:
    command = [o.ebsp, "simulate", "-q", "-n", str(workers), "--json",
               "--speeds", speeds,
               "--iterations", "100" if o.quick else "1000", *more]
    for policy in policies:
        command += ["-p", policy]
    return list(json.loads(run(command)))
