# SPDX-License-Identifier: Apache-2.0
"""Like race_plain.py, but it accumulates mini-batches with ebsp.windows."""
import os

from torch.utils.data import DataLoader

import ebsp.torch as ebsp
from race_work import PLAN, Work


def main() -> None:
    work = Work(int(os.environ.get("EBSP_RANK", 0)))
    n, size = PLAN["window"], PLAN["batch"]
    loader = DataLoader(work.make_data(n * size), size, PLAN["shuffles"])
    work.wait_for_start()
    loader = ebsp.join(work.model, work.opt, loader)
    work.begin()
    for _ in range(PLAN["epochs"]):
        for window in ebsp.windows(loader, n):
            work.opt.zero_grad()
            for batch in window:
                (work.model(*batch) / n).backward()
            work.opt.step()
            work.machine.count(n * size)
        if ebsp.evaluates():
            work.evaluate()
    if ebsp.evaluates():
        work.end()


if __name__ == "__main__":
    main()
