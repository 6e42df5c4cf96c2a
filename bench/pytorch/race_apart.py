# SPDX-License-Identifier: Apache-2.0
"""Ranks that compute their shares and exchange nothing, for bench/race.py."""
import os

import torch
import torch.distributed as dist
from torch.utils.data import DataLoader

from race_work import PLAN, Work


def main() -> None:
    rank = int(os.environ["RANK"])
    size, passes = PLAN["sizes"][rank], PLAN["passes"][rank]
    work = Work(rank)
    loader = DataLoader(work.make_data(passes * size), size, shuffle=True)
    work.wait_for_start()
    dist.init_process_group("gloo")
    work.begin()
    for _ in range(PLAN["epochs"]):
        for i, batch in enumerate(loader, 1):
            work.model(*batch).backward()
            if i % passes == 0:
                work.opt.step()
                work.opt.zero_grad()
                work.machine.count(passes * size)
        if rank == PLAN["fastest"]:
            work.evaluate()
    dist.all_reduce(torch.zeros(1))  # a barrier that does not use the card
    if rank == PLAN["fastest"]:
        work.end()


if __name__ == "__main__":
    main()
