# SPDX-License-Identifier: Apache-2.0
"""A script for one process, with ebsp's two lines, for bench/race.py."""
import os

import torch
from torch.utils.data import DataLoader

import ebsp.torch as ebsp
from race_work import EPOCHS, PLAN, Machine, make_work


def main() -> None:
    machine = Machine(int(os.environ.get("EBSP_RANK", 0)))
    model, data = make_work()
    opt = torch.optim.SGD(model.parameters(), lr=0.001, momentum=0.9)
    loader = DataLoader(data, PLAN["sizes"][0], shuffle=True)
    loader = ebsp.join(model, opt, loader)
    for _ in range(EPOCHS):
        for batch in loader:
            opt.zero_grad()
            loss = model(*batch)
            machine.compute(len(batch[0]))
            loss.backward()
            opt.step()
            machine.count(len(batch[0]))


if __name__ == "__main__":
    main()
