# SPDX-License-Identifier: Apache-2.0
"""How a script is run. These slots go to live.py, and not into the script."""
from .idiom import Idiom

SHARES = {
    "fast_lead": Idiom(weight=3, shares="3:1"),
    "slow_lead": Idiom(weight=3, shares="3:5"),
    "one_sample": Idiom(shares="5:3 5:3 7:1"),
    "changing": Idiom(weight=3),
    "three_workers": Idiom(workers="3", shares="4:2:3"),
    "balance": Idiom(weight=2, policy="balance"),
    "little_memory": Idiom(
        has="cut", policy="balance", options="--max-batch 1:3"),
    "resting": Idiom(
        avoids="kill", policy="{restless}:rest=5,who=1"),
    "resting_lead": Idiom(
        avoids="kill takeover", policy="{restless}:rest=5,who=0"),
}

FAULTS = {
    "none": Idiom(weight=24),
    "worker_replaced": Idiom(has="kill", fault="kill 1, await_newcomer"),
    "lead_replaced": Idiom(has="kill", fault="kill 0, await_newcomer"),
    "lead_lost": Idiom(
        has="kill", fault="kill 0", options="--on-worker-loss drop"),
    "newcomer": Idiom(weight=2, fault="add_worker, await_newcomer"),
    "resumed": Idiom(has="takeover", fault="stop SIGTERM, resume"),
    "interrupted": Idiom(
        has="takeover", weight=3, fault="stop SIGINT, resume"),
}
