# SPDX-License-Identifier: Apache-2.0
"""Times gloo's all-reduce: the opponent of `ebsp bench sync`.  Prints JSON."""
import argparse
import json
import statistics
import time

import torch
import torch.distributed as dist

from processes import run_group

ROUNDS = 31


def measure(args: argparse.Namespace) -> None:
    vector, times = torch.empty(args.millions * 10**6), []
    for _ in range(ROUNDS):
        vector.fill_(1)
        dist.barrier()
        began = time.perf_counter()
        dist.all_reduce(vector)
        times.append(time.perf_counter() - began)
    if dist.get_rank() == 0:
        print(json.dumps({
            "torch": torch.__version__, "processes": args.processes,
            "floats": len(vector),
            "median_ms": round(statistics.median(times) * 1e3, 4)}))


def main() -> None:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("processes", type=int)
    p.add_argument("--millions", type=int, default=10,
                   help="length of the vector, in millions of floats")
    run_group(measure, p.parse_args())


if __name__ == "__main__":
    main()
