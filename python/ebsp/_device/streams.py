# SPDX-License-Identifier: Apache-2.0
"""The copies of mapped.py for CUDA, with a stream for each direction of the
bus, so that both run beside the kernels of a backward pass.

A GPU copies directly to and from shared memory that is registered with it.
Numbers of 16 bits cross the bus as they are, and the host converts them on
their way through a ring if the vector has float32. Small tensors that are
neighbours in the vector cross the bus together, through a stage on the device.
"""
from __future__ import annotations

from functools import lru_cache
from typing import Any, Callable, Mapping, NamedTuple

import torch
from torch import Tensor

from .._patch.pytorch import copy_all
from .mapped import Mapped, Mark
from .memory import READ_ONLY, WRITABLE
from .pinned import Ring, get_bus_type, register
from .vector import Vectors

# A stage takes a 32nd of the vector, within these numbers of floats.
_LEAST_STAGE, _MOST_STAGE = 1 << 13, 1 << 20
_cuda: Any = torch.cuda


class _Run(NamedTuple):
    """Tensors that one copy takes over the bus."""

    first: int  # the number of the first tensor
    tensors: list[Tensor]


class _Copied:
    """A mark of copies, which takes them out of the ring when they arrive."""

    def __init__(self, event: Mark, ring: Ring, device: torch.device) -> None:
        self._event, self._ring, self._position = event, ring, ring.position
        self._device = device

    def query(self) -> bool:
        has_arrived = self._event.query()
        if has_arrived:
            self._ring.land(self._position)
        return has_arrived

    def synchronize(self) -> None:
        self._event.synchronize()
        self.query()

    def wait(self) -> None:
        _cuda.current_stream(self._device).wait_event(self._event)


class _Stages:
    """Gives each small tensor its place in the stage of either direction."""

    def __init__(self, client: Vectors, device: torch.device) -> None:
        self._layout, self._device = client.layout, device
        self._room = min(max(client.memory.n_floats // 32, _LEAST_STAGE),
                         _MOST_STAGE)
        # The float of the vector that the stage begins with; None: not small.
        self.origins: list[int | None] = []
        origin = None
        for part, _ in client.layout:
            if part.stop - part.start > self._room // 2:
                origin = None
            elif origin is None or part.stop - origin > self._room:
                origin = part.start
            self.origins.append(origin)
        self._get = lru_cache(maxsize=None)(self._make)

    def find(self, run: _Run, is_up: bool) -> tuple[Tensor, list[Tensor]]:
        """Returns the part of the stage that the run takes, and its tensors.
        """
        stage, views = self._get(run.tensors[0].dtype, is_up)
        end = run.first + len(run.tensors)
        origin = self.origins[run.first] or 0
        return (stage[self._layout[run.first][0].start - origin:
                      self._layout[end - 1][0].stop - origin],
                views[run.first:end])

    def _make(self, dtype: torch.dtype,
              is_up: bool) -> tuple[Tensor, list[Tensor]]:
        # A tensor that is made for inference could not be written afterwards.
        with torch.inference_mode(False):
            stage = torch.empty(self._room, dtype=dtype, device=self._device)
            return stage, [
                stage if origin is None else
                stage[part.start - origin:part.stop - origin].view(shape)
                for (part, shape), origin in zip(self._layout, self.origins)]


class Streamed(Mapped):
    """The caller keeps the tensors until their copies are done."""

    is_asynchronous = True

    def __init__(self, client: Vectors, device: torch.device,
                 warn: Callable[[str], None]) -> None:
        super().__init__(client)
        self._device, self._warn = device, warn
        # With a high priority the kernels that fill a stage need not queue.
        self._down = _cuda.Stream(device, priority=-1)
        self._up = _cuda.Stream(device, priority=-1)
        self._stages = _Stages(client, device)
        self._down_ring = Ring(self._down, client.memory.n_floats)
        self._up_ring = Ring(self._up, client.memory.n_floats)

    # ---- to the push ----

    def write(self, address: int, tensors: Mapping[int, Tensor]) -> None:
        self._check(address, tensors)
        runs, others = self._find_runs(address, tensors)
        super().write(address, others)
        self._down.wait_stream(_cuda.current_stream(self._device))
        with _cuda.stream(self._down):
            for run in runs:
                source = run.tensors[0]
                if len(run.tensors) > 1:
                    source, views = self._stages.find(run, False)
                    source.zero_()  # for the gaps between the tensors
                    copy_all(views, run.tensors)
                self._download(address, run.first, source)

    def write_rows(self, address: int, i: int, tensor: Tensor,
                   rows: slice) -> None:
        if tensor.device != self._device:
            return super().write_rows(address, i, tensor, rows)
        self._check(address, {i: tensor})
        self._down.wait_stream(_cuda.current_stream(self._device))
        with _cuda.stream(self._down):
            self._download(address, i, tensor[rows],
                           tensor[:rows.start].numel())

    def _download(self, address: int, i: int, source: Tensor,
                  skipped: int = 0) -> None:
        target, is_direct = self._locate(address, i, source, skipped)
        if is_direct:
            target.copy_(source, non_blocking=True)
        else:
            self._down_ring.download(target, source)

    # ---- from a sum ----

    def follow_work(self) -> None:
        self._up.wait_stream(_cuda.current_stream(self._device))

    def read(self, address: int, tensors: Mapping[int, Tensor]) -> None:
        runs, others = self._find_runs(address, tensors)
        super().read(address, others)
        with _cuda.stream(self._up):
            for run in runs:
                if len(run.tensors) > 1:
                    stage, views = self._stages.find(run, True)
                    self._upload(address, run.first, stage)
                    copy_all(run.tensors, views)
                else:
                    self._upload(address, run.first, run.tensors[0])

    def read_rows(self, address: int, i: int, tensor: Tensor,
                  rows: slice) -> None:
        if tensor.device != self._device:
            return super().read_rows(address, i, tensor, rows)
        with _cuda.stream(self._up):
            self._upload(address, i, tensor[rows], tensor[:rows.start].numel())

    def _upload(self, address: int, i: int, target: Tensor,
                skipped: int = 0) -> None:
        source, is_direct = self._locate(address, i, target, skipped)
        if is_direct:
            target.copy_(source, non_blocking=True)
        else:
            self._up_ring.upload(target, source)

    # ---- waiting ----

    def mark_work(self) -> Mark:
        event: Mark = _cuda.current_stream(self._device).record_event()
        return event

    def mark_writes(self) -> Mark:
        return _Copied(self._down.record_event(), self._down_ring,
                       self._device)

    def mark_reads(self) -> Mark:
        return _Copied(self._up.record_event(), self._up_ring, self._device)

    def finish(self) -> None:
        _cuda.synchronize(self._device)
        for ring in self._down_ring, self._up_ring:
            ring.land(ring.position)

    # ---- where the numbers go ----

    def _find_runs(self, address: int, tensors: Mapping[int, Tensor]
                   ) -> tuple[list[_Run], dict[int, Tensor]]:
        """Also returns the tensors that are on another device."""
        runs: list[_Run] = []
        others, origins, wanted = {}, self._stages.origins, None
        types = self._vectors(address).types
        for i in sorted(tensors):
            tensor = tensors[i]
            if tensor.device != self._device:
                others[i] = tensor
                continue
            origin, both = origins[i], (tensor.dtype, types[i])
            if origin is not None and wanted == (i, origin, both):
                runs[-1].tensors.append(tensor)
            else:
                runs.append(_Run(i, [tensor]))
            wanted = i + 1, origin, both
        return runs, others

    def _locate(self, address: int, i: int, like: Tensor,
                skipped: int) -> tuple[Tensor, bool]:
        """Returns a part of a vector, and whether the GPU copies it directly.
        """
        vector, memory = self._vectors(address), self._client.memory
        part = vector.cut(i, skipped, like.numel()).view(like.shape)
        is_sum = address not in (memory.push, memory.narrow)
        return part, part.dtype == get_bus_type(like) and register(
            self._client, vector.whole, READ_ONLY if is_sum else WRITABLE,
            self._device, lambda: self._warn(
                f"the driver of {_cuda.get_device_name(self._device)} cannot "
                f"pin {'read-only ' * is_sum}shared memory, so each "
                "all-reduce takes one more copy in main memory; the model is "
                "not affected"))
