# SPDX-License-Identifier: Apache-2.0
"""Times a training step in PyTorch: the opponent of bench/step.py.

A step is the forward pass, the backward pass and plain SGD on random input.
"""
import argparse
import statistics
import time

import torch
from torch import nn
from torch.amp import autocast

from nets import NETS, make_with_batch
from processes import describe_torch

WARM_UP, LEAST_STEPS = 3, 5


def read_arguments() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("net", choices=NETS)
    p.add_argument("--threads", type=int, default=1)
    p.add_argument("--batch", type=int, default=0, help="samples in a step")
    p.add_argument("--layout", choices=["nchw", "cl"], default="nchw",
                   help="cl: channels_last")
    p.add_argument("--secs", type=float, default=6, help="how long to measure")
    p.add_argument("--bf16", action="store_true", help="autocast to bfloat16")
    p.add_argument("--compile", action="store_true",
                   help="use torch.compile of PyTorch 2")
    return p.parse_args()


def main() -> None:
    args = read_arguments()
    torch.set_num_threads(args.threads)
    model, x, y = make_with_batch(args.net, args.batch, args.layout)
    opt = torch.optim.SGD(model.parameters(), lr=0.01)
    loss = nn.CrossEntropyLoss()
    if args.compile:
        model = getattr(torch, "compile")(model)

    def time_step() -> float:
        began = time.perf_counter()
        opt.zero_grad(set_to_none=True)
        with autocast("cpu", torch.bfloat16, enabled=args.bf16):
            logits = model(x)
        loss(logits.float(), y).backward()
        opt.step()
        return time.perf_counter() - began

    for _ in range(WARM_UP):
        time_step()
    times = [time_step() for _ in range(LEAST_STEPS)]
    while sum(times) < args.secs:
        times.append(time_step())
    seconds = statistics.median(times)
    print(describe_torch())
    print(f"{args.net} batch={len(x)} threads={args.threads} "
          f"steps={len(times)} ms/step={seconds * 1e3:.3f} "
          f"img/s={len(x) / seconds:.1f}")


if __name__ == "__main__":
    main()
