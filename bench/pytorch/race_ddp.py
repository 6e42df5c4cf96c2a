# SPDX-License-Identifier: Apache-2.0
"""A script for torchrun, without a line of ebsp, for bench/race.py."""
import os
from contextlib import nullcontext

import torch.distributed as dist
from torch import nn
from torch.utils.data import DataLoader, DistributedSampler

from race_work import PLAN, Work


def main() -> None:
    rank, ranks = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"])
    size, passes = PLAN["sizes"][rank], PLAN["passes"][rank]
    work = Work(rank)
    work.wait_for_start()
    dist.init_process_group("gloo")
    model = nn.parallel.DistributedDataParallel(
        work.model, gradient_as_bucket_view=True)
    data = work.make_data(ranks * passes * size)
    sampler = DistributedSampler(data, shuffle=PLAN["shuffles"])
    loader = DataLoader(data, size, sampler=sampler)
    weight = ranks * size / (PLAN["window"] * PLAN["batch"])
    work.begin()
    for epoch in range(PLAN["epochs"]):
        sampler.set_epoch(epoch)
        for i, batch in enumerate(loader, 1):
            with model.no_sync() if i % passes else nullcontext():
                (weight * model(*batch)).backward()
            if i % passes == 0:
                work.opt.step()
                # DDP's gradients are views of its buckets, and must stay so.
                work.opt.zero_grad(set_to_none=False)
                work.machine.count(passes * len(batch[0]))
        if rank == PLAN["fastest"]:
            work.evaluate()
    dist.barrier()
    if rank == PLAN["fastest"]:
        work.end()


if __name__ == "__main__":
    main()
