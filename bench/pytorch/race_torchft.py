# SPDX-License-Identifier: Apache-2.0
"""The fault-tolerant DDP of torchft, for bench/race_faults.py.

Each host is a replica group of one rank, below a torchrun of its own. The
timeouts are those of torchft's example train_ddp.py.
"""
from __future__ import annotations

import os
from datetime import timedelta
from typing import Any

import torch
from torch.utils.data import DataLoader
from torchft import (DistributedDataParallel, Manager, Optimizer,
                     ProcessGroupGloo)
from torchft.checkpointing.pg_transport import PGTransport

from race_work import PLAN, Work


def main() -> None:
    replica = int(os.environ["REPLICA_GROUP_ID"])
    work = Work(replica)

    def get_state() -> dict[str, Any]:
        return {"model": work.model.state_dict(), "opt": work.opt.state_dict()}

    def set_state(state: dict[str, Any]) -> None:
        work.model.load_state_dict(state["model"])
        work.opt.load_state_dict(state["opt"])

    group = ProcessGroupGloo(timedelta(seconds=5))
    manager = Manager(
        group, set_state, get_state, min_replica_size=1,
        replica_id=str(replica), hostname=os.environ["MASTER_ADDR"],
        timeout=timedelta(seconds=30), checkpoint_transport=PGTransport(
            group, timedelta(seconds=10), torch.device("cpu")))
    model = DistributedDataParallel(manager, work.model)
    opt = Optimizer(manager, work.opt)
    size = PLAN["sizes"][replica]
    for batch in DataLoader(work.make_data(size), size, shuffle=True):
        step = manager.current_step()
        opt.zero_grad()
        model(*batch).backward()
        opt.step()
        # A step may fail, and a replica that is catching up adds nothing.
        if manager.current_step() == step + 1 and manager.is_participating():
            work.machine.count(len(batch[0]))


if __name__ == "__main__":
    main()
