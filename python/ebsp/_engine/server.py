# SPDX-License-Identifier: Apache-2.0
"""Answers the calls of src/nn/pytorch/engine.c."""
from __future__ import annotations

import contextlib
import time
from typing import Sequence

import torch
from torch import Tensor

from .batches import Place, count_bytes, view_batch
from .channel import Channel, Kind, Packet, Region
from .description import Description
from .network import Batch, Network
from .tensors import Tensors


class Server:
    def __init__(self, description: Description, device: torch.device,
                 channel: Channel, regions: Sequence[Region]) -> None:
        params, grads, self._outputs, *samples = regions
        self._description, self._device = description, device
        self._channel, self._network = channel, Network(description)
        self._tensors = Tensors(description, device, channel, params, grads)
        self._places = [Place(description, device, x) for x in samples]
        # The mean loss and the correct labels of the last forward pass.
        self._scores = [torch.zeros(())] * 2
        self._halfway: Tensor | None = None  # the outputs of FORWARD

    def serve(self) -> None:
        handlers = {Kind.BATCH: self._upload, Kind.EVAL: self._evaluate,
                    Kind.EVAL_AGAIN: self._evaluate, Kind.STEP: self._step,
                    Kind.FORWARD: self._begin_step,
                    Kind.BACKWARD: self._end_step}
        if self._description.warm_up:
            self._warm_up(self._description.warm_up)
        self._answer()
        while True:
            packet = self._channel.receive()
            handlers[Kind(packet.kind)](packet)

    def _warm_up(self, n: int) -> None:
        """A first step loads kernels for seconds, which a policy would take
        for the speed of the worker."""
        size = sum(count_bytes(self._description, n, False))
        zeros = torch.zeros(size, dtype=torch.uint8, device=self._device)
        batch = view_batch(self._description, zeros, n, False)
        losses = self._judge(self._forward(batch, True), batch)
        self._tensors.differentiate(losses.mean(), None)

    # ---- the calls ----

    def _upload(self, packet: Packet) -> None:
        place = self._places[packet.position]
        place.upload(packet.amount, bool(packet.detail))

    def _evaluate(self, call: Packet) -> None:
        batch = self._begin(call)
        with torch.no_grad():
            outputs = self._forward(batch, False)
            losses = self._judge(outputs, batch)
            if call.detail:
                self._write_outputs(losses, outputs)
        self._answer()

    def _step(self, call: Packet) -> None:
        batch = self._begin(call)
        loss = self._judge(self._forward(batch, True), batch).mean()
        self._backward(loss, None)

    def _begin_step(self, call: Packet) -> None:
        batch = self._begin(call)
        self._halfway = self._forward(batch, True)
        outputs = self._halfway.detach().requires_grad_()
        losses = self._judge(outputs, batch)
        self._write_outputs(losses, outputs,
                            *torch.autograd.grad(losses.mean(), outputs))
        self._answer()

    def _end_step(self, call: Packet) -> None:
        outputs, self._halfway = self._halfway, None
        assert outputs is not None
        *_, gradient = self._view_outputs(outputs)
        self._backward(outputs, gradient.to(self._device))

    # ---- their parts ----

    def _begin(self, call: Packet) -> Batch:
        if call.kind != Kind.EVAL_AGAIN:
            self._tensors.expect_parameters()
        return self._places[call.position].take()

    def _forward(self, batch: Batch, trains: bool) -> Tensor:
        with (torch.autocast(self._device.type, torch.bfloat16)
              if self._description.has_bfloat16
              else contextlib.nullcontext()):
            return self._network.forward(self._tensors, batch, trains).float()

    def _judge(self, outputs: Tensor, batch: Batch) -> Tensor:
        losses = self._network.find_losses(outputs, batch.answers)
        self._scores = [losses.detach().mean(), self._network.count_correct(
            outputs.detach(), batch.answers)]
        return losses

    def _backward(self, result: Tensor, gradient: Tensor | None) -> None:
        self._tensors.send_gradient(result, gradient, self._upload_next)
        self._answer()

    def _upload_next(self) -> None:
        """Nothing but the next mini-batch comes before the answer."""
        if packet := self._channel.poll():
            self._upload(packet)

    def _view_outputs(self, like: Tensor) -> list[Tensor]:
        memory = torch.frombuffer(self._outputs.map(), dtype=torch.uint8)
        sizes = [8 * len(like), 4 * like.numel(), 4 * like.numel()]
        losses, *rest = memory[:sum(sizes)].split_with_sizes(sizes)
        return [losses.view(torch.float64),
                *(x.view(torch.float32).view(like.shape) for x in rest)]

    def _write_outputs(self, *values: Tensor) -> None:
        for view, value in zip(self._view_outputs(values[1]), values):
            view.copy_(value.detach().cpu())

    def _answer(self) -> None:
        self._tensors.finish()
        loss, n_correct = (x.item() for x in self._scores)
        self._channel.send(Packet(Kind.DONE, 0, int(n_correct),
                                  time.monotonic_ns(), loss))
