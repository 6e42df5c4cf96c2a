# SPDX-License-Identifier: Apache-2.0
"""Trains a GPT with the DiLoCo of torchft, for race_links.py.

The argument is "torchft:PERIOD". Each host is a group of one replica.
"""
from __future__ import annotations

import os
import sys
from datetime import timedelta

import torch
from torch.distributed import TCPStore
from torchft import Manager, ProcessGroupGloo
from torchft.coordination import LighthouseServer
from torchft.local_sgd import DiLoCo

from race_text import Training

LIGHTHOUSE_PORT, PATIENCE = 29510, timedelta(minutes=5)
# DiLoCo's usual 0.7 and 0.9 are meant for periods of hundreds of steps.
OUTER_RATE, OUTER_MOMENTUM = 1, 0.5


def main() -> None:
    period = int(sys.argv[1].partition(":")[2])
    rank, ranks = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"])
    host = os.environ["HOST_ADDR"]
    address = f"{os.environ['MASTER_ADDR']}:{LIGHTHOUSE_PORT}"
    lighthouse = rank == 0 and LighthouseServer(address, min_replicas=ranks)
    store = TCPStore(host, 0, is_master=True, wait_for_workers=False)
    manager = Manager(
        ProcessGroupGloo(PATIENCE), None, None, min_replica_size=ranks,
        use_async_quorum=False, timeout=PATIENCE, quorum_timeout=PATIENCE,
        connect_timeout=PATIENCE, rank=0, world_size=1, store_addr=host,
        store_port=store.port, lighthouse_addr=f"http://{address}",
        replica_id=str(rank), hostname=host, init_sync=False)
    t = Training(rank)
    outer = torch.optim.SGD(t.model.parameters(), OUTER_RATE, OUTER_MOMENTUM,
                            nesterov=True)
    with DiLoCo(manager, [t.model], t.opt, outer, period, pin_memory=False,
                use_bucketization=True):
        t.train_on_share(t.model, ranks)
    if lighthouse:
        lighthouse.shutdown()


if __name__ == "__main__":
    main()
