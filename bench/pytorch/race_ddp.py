# SPDX-License-Identifier: Apache-2.0
"""A script for torchrun, without a line of ebsp, for bench/race.py."""
import torch
import torch.distributed as dist
from torch import nn
from torch.utils.data import DataLoader, DistributedSampler

from race_work import EPOCHS, PLAN, Machine, make_work


def main() -> None:
    dist.init_process_group("gloo")
    rank, sizes = dist.get_rank(), PLAN["sizes"]
    machine = Machine(rank)
    model, data = make_work()
    model = nn.parallel.DistributedDataParallel(
        model, gradient_as_bucket_view=True)
    opt = torch.optim.SGD(model.parameters(), lr=0.001, momentum=0.9)
    sampler = DistributedSampler(data)
    loader = DataLoader(data, sizes[rank], sampler=sampler)
    weight = sizes[rank] * len(sizes) / sum(sizes)  # 1 if the sizes are equal
    for epoch in range(EPOCHS):
        sampler.set_epoch(epoch)
        for batch in loader:
            # DDP's gradients are views of its buckets, and must stay so.
            opt.zero_grad(set_to_none=False)
            loss = weight * model(*batch)
            machine.compute(len(batch[0]))
            loss.backward()
            opt.step()
            machine.count(len(batch[0]))


if __name__ == "__main__":
    main()
