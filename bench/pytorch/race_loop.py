# SPDX-License-Identifier: Apache-2.0
"""race_plain.py without its lines for ebsp, for bench/race.py."""
import os

from torch.utils.data import DataLoader

from race_work import PLAN, Work


def main() -> None:
    work = Work(int(os.environ.get("EBSP_RANK", 0)))
    loader = DataLoader(work.make_data(PLAN["batch"]), PLAN["batch"],
                        shuffle=True)
    work.wait_for_start()
    work.begin()
    for _ in range(PLAN["epochs"]):
        for batch in loader:
            work.opt.zero_grad()
            work.model(*batch).backward()
            work.opt.step()
            work.machine.count(len(batch[0]))
        work.evaluate()
    if work.machine.rank == PLAN["fastest"]:
        work.end()


if __name__ == "__main__":
    main()
