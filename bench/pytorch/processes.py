# SPDX-License-Identifier: Apache-2.0
"""Starts processes that form a gloo group, and names what they compute by."""
from __future__ import annotations

import os
import re
import sys
import tempfile
from argparse import Namespace
from pathlib import Path
from typing import Callable

import torch
import torch.distributed as dist
from torch.multiprocessing import spawn

Work = Callable[[Namespace], None]


def find_blas() -> str:
    found = re.search(r"[^/\s]+/lib(open)?blas\S*",
                      Path("/proc/self/maps").read_text())
    return found[0] if found else "its own BLAS"


def describe_torch() -> str:
    return f"PyTorch {torch.__version__}, {find_blas()}"


def slowest(seconds: float) -> float:
    """Returns the largest of the values that the processes pass."""
    value = torch.tensor(seconds)
    dist.all_reduce(value, dist.ReduceOp.MAX)
    return float(value)


def leave_group() -> None:
    """Ends this process when all have finished."""
    sys.stdout.flush()
    dist.barrier()
    os._exit(0)  # in PyTorch 1.13 the destructor of a group can deadlock


def run_member(rank: int, address: str, work: Work, args: Namespace) -> None:
    torch.set_num_threads(1)
    dist.init_process_group("gloo", address, rank=rank,
                            world_size=args.processes)
    work(args)
    leave_group()


def run_group(work: Work, args: Namespace) -> None:
    """Calls `work` in args.processes processes of one thread each."""
    os.environ["GLOO_SOCKET_IFNAME"] = "lo"
    with tempfile.TemporaryDirectory(prefix="ebsp-gloo-") as folder:
        address = Path(folder, "group").as_uri()
        spawn(run_member, (address, work, args), args.processes)
