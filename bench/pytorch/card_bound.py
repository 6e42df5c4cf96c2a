# SPDX-License-Identifier: Apache-2.0
"""usage: card_bound.py KIND STEPS MILLISECONDS

The loop of card_loop.py in two processes, with the best shares and with only
the exchanges that it needs: of gradients, of the outputs of a split call and
their gradients, and of the statistics of BatchNorm. It tests nothing.
"""
from __future__ import annotations

import os
import socket
from typing import Any

import torch
from torch import Tensor, nn

from card_loop import BATCH, PASSES, SLOW, load, make_model

_links = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
RANK = int(os.fork() == 0)
LINK = _links[RANK]
_MOST_BYTES = 1 << 17


def send(x: Tensor) -> None:
    LINK.send(x.detach().cpu().numpy().tobytes())


def receive(like: Tensor) -> Tensor:
    numbers = torch.frombuffer(bytearray(LINK.recv(_MOST_BYTES)),
                               dtype=like.dtype)
    return numbers.view(-1, *like.shape[1:]).cuda(non_blocking=True)


def swap(x: Tensor) -> Tensor:
    send(x)
    return receive(x)


class Norm(nn.BatchNorm1d):  # type: ignore[misc]
    """Exchanges two rows in each direction, in place of its statistics."""

    def forward(self, input: Tensor) -> Any:
        def exchange(x: Tensor) -> None:
            swap(x[:2])

        exchange(input)
        output: Any = super().forward(input)
        output.register_hook(exchange)
        return output


def split_pass(model: Any, x: Tensor, y: Tensor) -> None:
    first = round(BATCH / (1 + SLOW))
    own = model(x[first:] if RANK else x[:first])
    parts = [own.detach(), swap(own)]
    whole = torch.cat(parts[::-1] if RANK else parts).requires_grad_()
    loss = nn.functional.cross_entropy(whole, y)
    if RANK:
        own.backward(receive(own))
    else:
        gradient, = torch.autograd.grad(loss, whole)
        send(gradient[first:])
        own.backward(gradient[:first])


def main() -> None:
    os.environ["CUDA_VISIBLE_DEVICES"] = str(RANK)
    model = make_model(Norm)
    parameters = list(model.parameters())
    opt = torch.optim.SGD(parameters, 0.05, foreach=True)
    sizes = [x.numel() for x in parameters]
    stage = torch.empty(sum(sizes), device="cuda")
    views = [x.view_as(y) for x, y in zip(stage.split(sizes), parameters)]
    for i, x, y in load():
        if PASSES == 1:
            split_pass(model, x, y)
        elif (i >= round(PASSES / (1 + SLOW))) == RANK:
            (nn.functional.cross_entropy(model(x), y) / PASSES).backward()
        if i == PASSES - 1:
            gradients = [parameter.grad for parameter in parameters]
            torch._foreach_copy_(views, gradients)
            stage += swap(stage)
            torch._foreach_copy_(gradients, views)
            opt.step()
            opt.zero_grad()
    if RANK == 0:
        os.wait()


if __name__ == "__main__":
    main()
