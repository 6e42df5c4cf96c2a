# SPDX-License-Identifier: Apache-2.0
"""Times DistributedDataParallel over gloo: the opponent of bench/ddp.py."""
import argparse
import json
import time

import torch
import torch.distributed as dist
from torch import nn

from nets import NETS, make_with_batch
from processes import describe_torch, run_group, slowest

LEAST_STEPS = 2


def measure(args: argparse.Namespace, communicates: bool) -> float:
    """Returns the sum of the samples per second of all processes."""
    model, x, y = make_with_batch(args.net, args.batch, args.layout)
    if communicates:
        model = nn.parallel.DistributedDataParallel(
            model, gradient_as_bucket_view=True)
    opt = torch.optim.SGD(model.parameters(), lr=0.01)
    loss = nn.CrossEntropyLoss()

    def time_steps(steps: int) -> float:
        began = time.perf_counter()
        for _ in range(steps):
            # DDP's gradients are views of its buckets, and must stay so.
            opt.zero_grad(set_to_none=not communicates)
            loss(model(x), y).backward()
            opt.step()
        return (time.perf_counter() - began) / steps

    # Two steps warm up, because DDP rebuilds its buckets in the second.  That
    # step tells all processes how many to take.
    time_steps(1)
    steps = max(LEAST_STEPS, int(args.secs / slowest(time_steps(1))))
    rate = torch.tensor(len(x) / time_steps(steps))
    dist.all_reduce(rate)
    return float(rate)


def train(args: argparse.Namespace) -> None:
    """The first process prints the rates with and without communication."""
    rates = {"ddp": measure(args, True), "silent": measure(args, False)}
    if dist.get_rank() == 0:
        print(json.dumps({"torch": describe_torch(), **rates}))


def main() -> None:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("net", choices=NETS)
    p.add_argument("processes", type=int)
    p.add_argument("--batch", type=int, default=0,
                   help="samples in a step of each process")
    p.add_argument("--layout", choices=["nchw", "cl"], default="cl",
                   help="cl: channels_last")
    p.add_argument("--secs", type=float, default=6, help="how long to measure")
    run_group(train, p.parse_args())


if __name__ == "__main__":
    main()
