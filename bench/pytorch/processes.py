# SPDX-License-Identifier: Apache-2.0
"""Starts processes that form a gloo group, and names what they compute by."""
from __future__ import annotations

import os
import tempfile
from argparse import Namespace
from pathlib import Path
from typing import Callable

import torch
import torch.distributed as dist
from torch.multiprocessing import spawn

Work = Callable[[Namespace], None]


def describe_torch() -> str:
    return f"PyTorch {torch.__version__}"


def slowest(seconds: float) -> float:
    """Returns the largest of the values that the processes pass."""
    value = torch.tensor(seconds)
    dist.all_reduce(value, dist.ReduceOp.MAX)
    return float(value)


def run_member(rank: int, address: str, work: Work, args: Namespace) -> None:
    torch.set_num_threads(1)
    dist.init_process_group("gloo", address, rank=rank,
                            world_size=args.processes)
    work(args)
    dist.destroy_process_group()


def run_group(work: Work, args: Namespace) -> None:
    """Calls `work` in args.processes processes of one thread each."""
    os.environ["GLOO_SOCKET_IFNAME"] = "lo"
    with tempfile.TemporaryDirectory(prefix="ebsp-gloo-") as folder:
        address = Path(folder, "group").as_uri()
        spawn(run_member, (address, work, args), args.processes)
