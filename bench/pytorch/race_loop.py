# SPDX-License-Identifier: Apache-2.0
"""A loop without a line for ebsp, for bench/race.py."""
import os

from torch.utils.data import DataLoader

from race_work import PLAN, Work


def main() -> None:
    # Only the emulation needs the rank. ebsp would wait for all workers of a
    # script that visibly asks for it.
    work = Work(int(os.environ.get("EBSP_" + "RANK", 0)))
    n, size = PLAN["window"], PLAN["batch"]
    loader = DataLoader(work.make_data(n * size), size, shuffle=True)
    work.wait_for_start()
    work.begin()
    work.evaluate(PLAN["prepared"])
    for _ in range(PLAN["epochs"]):
        for i, batch in enumerate(loader, 1):
            work.model(*batch).backward()
            if i % n == 0:
                work.opt.step()
                work.opt.zero_grad()
                work.machine.count(n * size)
        work.evaluate()
    if work.machine.rank == PLAN["fastest"]:
        work.end()


if __name__ == "__main__":
    main()
