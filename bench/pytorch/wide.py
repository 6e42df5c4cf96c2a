# SPDX-License-Identifier: Apache-2.0
"""wide.py MILLIONS TYPE: trains so many parameters with AdamW, at little cost,
until it is ended. It runs alone, as a rank of DDP, and under ebsp.

Each rank notes when its steps end in the file "steps.RANK". With DDP the
file "save" asks for a checkpoint, and a start resumes from one.
"""
from __future__ import annotations

import os
import sys
import time
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.utils.data import DataLoader

import ebsp.torch as ebsp

TABLES, WIDTH, BATCH = 100, 1000, 8
ASKED, SAVED = Path("save"), Path("saved.pt")


class Wide(nn.Module):
    def __init__(self, rows: int, dtype: torch.dtype) -> None:
        super().__init__()
        self.tables = nn.ParameterList(
            torch.full((rows, WIDTH), 0.01, dtype=dtype)
            for _ in range(TABLES))

    def forward(self, x: Tensor) -> Tensor:
        return torch.stack([table[x] for table in self.tables], 1).float()


def resume(*parts: Any) -> None:
    load: Any = torch.load
    for part, state in zip(parts, load(SAVED)):
        part.load_state_dict(state)


def main() -> None:
    rows = int(float(sys.argv[1]) * 1e6) // (TABLES * WIDTH)
    model: Any = Wide(rows, getattr(torch, sys.argv[2]))
    fused: dict[str, Any] = {"fused": True}
    opt = torch.optim.AdamW(model.parameters(), **fused)
    loader = DataLoader([i % rows for i in range(10000 * BATCH)], BATCH)
    if "RANK" in os.environ:
        rank = int(os.environ["RANK"])
        dist.init_process_group("gloo", f"file://{Path.cwd()}/store",
                                world_size=int(os.environ["WORLD_SIZE"]),
                                rank=rank)
        model = nn.parallel.DistributedDataParallel(model)
        if SAVED.exists():
            resume(model, opt)
    else:
        loader = ebsp.join(model, opt, loader)
        rank = min(ebsp.rank(), 1)  # a newcomer stands in for worker 1
    steps = os.open(f"steps.{rank}", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    for x in loader:
        model(x).square().mean().backward()
        opt.step()
        opt.zero_grad(set_to_none=False)  # so its own memory stays the same
        if rank == 0 and ASKED.exists():
            torch.save([model.state_dict(), opt.state_dict()], SAVED)
            ASKED.unlink()
        os.write(steps, f"{time.monotonic()}\n".encode())


if __name__ == "__main__":
    main()
