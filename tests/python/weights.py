# SPDX-License-Identifier: Apache-2.0
"""Repeats the updates of runs in NumPy, by the rules of the manual.

    weights.py mean|sum RUN...

The first argument says what an update of the runs' policy is. All samples are
equal, so a gradient depends only on the parameters. The events give the order
of the pushes and the policy's weights, but no learning rate.
"""
import json
import sys
from pathlib import Path

import numpy as np

import ebsp

X = np.array([1, -2])  # its target is 0, because ebsp subtracts their mean
GRADIENT, DELTA, MODEL, LOCAL = range(4)
EXPONENTS = {"none": 0, "sqrt": 0.5, "linear": 1}


def load(run):
    model = {"a.weight": np.zeros((3, 2)), "b.weight": np.zeros((1, 3))}
    ebsp.load(model, run)
    return np.concatenate([array.ravel() for array in model.values()])


def gradient(w):
    hidden, b = w[:6].reshape(3, 2) @ X, w[6:]
    return 2 * (b @ hidden) * np.append(np.outer(b, X), hidden)


def rate(job, samples):
    k = samples / job.get("global_batch", job["batch"])
    return job["optimizer"]["lr"] * k ** EXPONENTS[job["lr_scaling"]]


def count_lacking(job, order):
    """The short last mini-batch of an epoch counts as a whole one, unless the
    policy has chosen a size."""
    return 0 if "batch" in order else -order.get("count", 0) % job["batch"]


def compute(job, order, w):
    """Returns the push for an order, and the worker's parameters after it."""
    kind, factor = order.get("contribution"), order.get("lr_factor", 1)
    if kind not in (DELTA, MODEL, LOCAL):
        return factor * gradient(w), w
    start = w
    for _ in range(order["steps"]):
        w = w - factor * rate(job, job["batch"]) * gradient(w)
    return w - start if kind == DELTA else w, w


def repeat(job, events, is_sum):
    w, velocity, total, weight, lacking = load("start"), 0, 0, 0, 0
    orders, pushes, own = {}, {}, {}
    for e in events:
        rank = e.get("rank")
        if e["event"] == "release":
            orders[rank], kind = e, e.get("contribution")
            pushes[rank], own[rank] = compute(
                job, e, own[rank] if e.get("keep") else w)
        elif e["event"] == "add" and not e.get("local"):
            push = gradient(w) if "shared" in e else pushes[rank]
            total, weight = total + e["weight"] * push, weight + e["weight"]
            lacking += count_lacking(job, orders.get(rank, {}))
        elif e["event"] == "commit":
            if kind in (MODEL, LOCAL):
                total = total - weight * w
            total = e["weight"] * total / (weight if e.get("covered") else 1)
            if kind in (DELTA, MODEL, LOCAL):
                w = w + total
            else:
                velocity = job["optimizer"]["momentum"] * velocity + total
                samples = job["batch"] if is_sum else e["samples"] + lacking
                w = w - rate(job, samples) * velocity
            total = weight = lacking = 0
    return w


for run in map(Path, sys.argv[2:]):
    lines = (run / "events.jsonl").read_text().splitlines()
    expected = repeat(json.loads((run / "job.json").read_text()),
                      map(json.loads, lines), sys.argv[1] == "sum")
    error = (np.linalg.norm(load(run) - expected)
             / np.linalg.norm(load("start") - expected))
    assert error < 1e-3, f"{run} is off by {error:.2g} of its movement"
