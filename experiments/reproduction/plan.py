# SPDX-License-Identifier: Apache-2.0
"""Which networks, policies and scenarios the paper's experiments have."""
import argparse
from typing import Any

Options = argparse.Namespace
Json = dict[str, Any]
Bench = Json  # a bench.json

LOOKAHEADS = [15, 30, 60, 120, 240]
LADDER = ["bsp", "asp", "ssp:staleness=3", "dssp:low=3,high=15",
          "backup:backups=1"]
ELASTIC = [f"elasticbsp:lookahead={r}" for r in LOOKAHEADS]
BEYOND = ["elasticbsp:lookahead=15,objective=rate",
          "elasticbsp:lookahead=30,predictor=median,objective=waste"]
SCENARIOS = ["equal", "one-2x-slow", "one-3x-slow", "heavy-tail"]
CONVENTIONS = {"samples": "corrected", "updates": "published"}

# Epochs, and the part of the matrix of ResNet-20, are what two processors
# compute in some hours; the paper has 400 epochs.  The momentum is 0 where
# the paper says nothing of it: with 0.9 asynchronous updates fail on this
# AlexNet, so there would be nothing to compare.  Its rate is constant as in
# the paper; that of ResNet decays where the paper's does, long after this end.
TEST = "data.limit_test=2000"
CIFAR = "data.limit_train=20000"
NETWORKS: dict[str, Json] = {
    "lenet": {"job": "lenet5-mnist.json", "digits": "lenet5-digits.json",
              "title": "LeNet-5 on MNIST", "epochs": 1,
              "target": 0.95, "every": 0.1,
              "set": ["batch=32", "global_batch=32", "optimizer.lr=0.0125",
                      "data.limit_train=30000", TEST]},
    "alexnet": {"job": "alexnet-cifar10.json",
                "title": "AlexNet (3 convolutions, 2 dense layers) on "
                         "CIFAR-10",
                "epochs": 2, "target": 0.28, "every": 0.2,
                "set": ["batch=128", "global_batch=128", CIFAR, TEST,
                        "optimizer.lr=0.025",
                        "optimizer.momentum=0", "optimizer.nesterov=false",
                        "schedule.type=constant"]},
    "resnet20": {"job": "resnet20-cifar10.json",
                 "title": "ResNet-20 on CIFAR-10",
                 "epochs": 2, "target": 0.28, "every": 0.25,
                 "set": ["batch=128", "global_batch=128", CIFAR, TEST,
                         "optimizer.lr=0.05",
                         "optimizer.momentum=0", "schedule.warmup=0",
                         "schedule.milestones=[200, 250]"],
                 "policies": LADDER[:3] + ELASTIC[:1],
                 "scenarios": ["one-3x-slow"], "conventions": ["samples"]},
}
# Where does a network of large dense layers stop to learn?
RATES = [0.005, 0.02, 0.1]
RATE_POLICIES = ["bsp", "asp", "ssp:staleness=3", ELASTIC[0]]
LIVE_POLICIES = ["bsp", "asp", "ssp:staleness=3", ELASTIC[0], BEYOND[0]]
LIVE_SCENARIOS = ["equal", "one-3x-slow"]


def policies(o: Options, name: str) -> list[str]:
    if o.quick:
        return ["bsp", "asp", ELASTIC[0], BEYOND[0]]
    all_ = LADDER + ELASTIC + BEYOND
    return all_ if o.full else NETWORKS[name].get("policies", all_)


def scenarios(o: Options, name: str) -> list[str]:
    if o.quick:
        return ["one-3x-slow"]
    return SCENARIOS if o.full else NETWORKS[name].get("scenarios", SCENARIOS)


def conventions(o: Options, name: str) -> list[str]:
    few = NETWORKS[name].get("conventions", CONVENTIONS)
    return [c for c in CONVENTIONS if o.full or c in few]
