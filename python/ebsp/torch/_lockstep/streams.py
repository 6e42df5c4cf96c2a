# SPDX-License-Identifier: Apache-2.0
"""The copies of mapped.py for CUDA, with a stream for each direction of the
bus, so that both run beside the kernels of a backward pass.

A GPU copies directly to and from shared memory that is registered with it.
Numbers of 16 bits cross the bus as they are, and the host converts them in a
pinned mirror of the vector. Small tensors that are neighbours in the vector
cross it together, through a stage on the device.
"""
from __future__ import annotations

from functools import lru_cache
from typing import Any, Callable, Mapping, NamedTuple

import torch
from torch import Tensor

from ..._client import Client
from ..._libraries.pytorch import copy_all
from .._memory import READ_ONLY, WRITABLE, pin, unpin, vector_at
from .mapped import Mapped, Mark

# A stage takes a 32nd of the vector, within these numbers of floats.
_LEAST_STAGE, _MOST_STAGE = 1 << 13, 1 << 20
_HALVES = torch.float16, torch.bfloat16
_cuda: Any = torch.cuda


class _Run(NamedTuple):
    """Tensors that one copy takes over the bus."""

    first: int  # the number of the first tensor
    tensors: list[Tensor]


class _Written:
    """A mark of writes, which converts them once they have arrived."""

    def __init__(self, event: Mark,
                 mirrored: list[tuple[Tensor, Tensor]]) -> None:
        self._event, self._mirrored = event, mirrored

    def query(self) -> bool:
        has_arrived = self._event.query()
        while has_arrived and self._mirrored:
            shared, mirror = self._mirrored.pop()
            shared.copy_(mirror)
        return has_arrived

    def synchronize(self) -> None:
        self._event.synchronize()
        self.query()

    def wait(self) -> None:
        self._event.wait()


class _Stages:
    """Gives each small tensor its place in the stage of either direction."""

    def __init__(self, client: Client, device: torch.device) -> None:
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

    def __init__(self, client: Client, device: torch.device,
                 warn: Callable[[str], None]) -> None:
        super().__init__(client)
        self._device, self._warn = device, warn
        # With a high priority the kernels that fill a stage need not queue.
        self._down = _cuda.Stream(device, priority=-1)
        self._up = _cuda.Stream(device, priority=-1)
        self._stages = _Stages(client, device)
        self._vectors = lru_cache(maxsize=None)(self._register)
        self._mirrors = lru_cache(maxsize=None)(self._make_mirror)
        # These parts of the push are written to a mirror so far.
        self._mirrored: list[tuple[Tensor, Tensor]] = []
        self._marks: list[_Written] = []  # that may have such parts

    # ---- to the push ----

    def write(self, tensors: Mapping[int, Tensor]) -> None:
        self._check(tensors)
        runs, others = self._find_runs(tensors)
        super().write(others)
        self._down.wait_stream(_cuda.current_stream(self._device))
        with _cuda.stream(self._down):
            for run in runs:
                source = run.tensors[0]
                if len(run.tensors) > 1:
                    source, views = self._stages.find(run, False)
                    source.zero_()  # for the gaps between the tensors
                    copy_all(views, run.tensors)
                self._download(self._locate(run.first), source)

    def write_rows(self, i: int, tensor: Tensor, rows: slice) -> None:
        if tensor.device != self._device:
            return super().write_rows(i, tensor, rows)
        self._check({i: tensor})
        self._down.wait_stream(_cuda.current_stream(self._device))
        with _cuda.stream(self._down):
            self._download(self._locate(i, tensor, rows), tensor[rows])

    def _download(self, at: int, source: Tensor) -> None:
        shared, pinned = self._find_route(self._push, at, source)
        pinned.copy_(source, non_blocking=True)
        if pinned is not shared:
            self._mirrored.append((shared, pinned))

    # ---- from a sum ----

    def follow_work(self) -> None:
        self._up.wait_stream(_cuda.current_stream(self._device))

    def read(self, address: int, tensors: Mapping[int, Tensor]) -> None:
        runs, others = self._find_runs(tensors)
        super().read(address, others)
        with _cuda.stream(self._up):
            for run in runs:
                at = self._locate(run.first)
                if len(run.tensors) > 1:
                    stage, views = self._stages.find(run, True)
                    self._upload(address, at, stage)
                    copy_all(run.tensors, views)
                else:
                    self._upload(address, at, run.tensors[0])

    def read_rows(self, address: int, i: int, tensor: Tensor,
                  rows: slice) -> None:
        if tensor.device != self._device:
            return super().read_rows(address, i, tensor, rows)
        with _cuda.stream(self._up):
            self._upload(address, self._locate(i, tensor, rows), tensor[rows])

    def _upload(self, address: int, at: int, target: Tensor) -> None:
        shared, pinned = self._find_route(address, at, target)
        if pinned is not shared:
            pinned.copy_(shared)
        target.copy_(pinned, non_blocking=True)

    # ---- waiting ----

    def mark_work(self) -> Mark:
        event: Mark = _cuda.current_stream(self._device).record_event()
        return event

    def mark_writes(self) -> Mark:
        self._marks.append(_Written(self._down.record_event(), self._mirrored))
        self._mirrored = []
        return self._marks[-1]

    def finish(self) -> None:
        if self._mirrored:
            self.mark_writes()
        _cuda.synchronize(self._device)
        while self._marks:
            self._marks.pop(0).query()

    # ---- where the numbers go ----

    def _find_runs(self, tensors: Mapping[int, Tensor]
                   ) -> tuple[list[_Run], dict[int, Tensor]]:
        """Also returns the tensors that are on another device."""
        runs: list[_Run] = []
        others, origins, wanted = {}, self._stages.origins, None
        for i in sorted(tensors):
            tensor = tensors[i]
            if tensor.device != self._device:
                others[i] = tensor
                continue
            origin, dtype = origins[i], tensor.dtype
            if origin is not None and wanted == (i, origin, dtype):
                runs[-1].tensors.append(tensor)
            else:
                runs.append(_Run(i, [tensor]))
            wanted = i + 1, origin, dtype
        return runs, others

    def _locate(self, i: int, tensor: Tensor | None = None,
                rows: slice = slice(0, 0)) -> int:
        """Returns the float of the vector at which a tensor's rows begin."""
        skipped = 0 if tensor is None else tensor[:rows.start].numel()
        return int(self._client.layout[i][0].start) + skipped

    def _find_route(self, address: int, at: int,
                    like: Tensor) -> tuple[Tensor, Tensor]:
        """Returns a part of a vector, and the part that the GPU copies."""
        vector, is_direct = self._vectors(address)
        part = slice(at, at + like.numel())
        shared = vector[part].view(like.shape)
        if like.dtype in _HALVES:
            return shared, self._mirrors(like.dtype)[part].view(like.shape)
        if is_direct:
            return shared, shared
        return shared, self._mirrors(torch.float32)[part].view(like.shape)

    def _register(self, address: int) -> tuple[Tensor, bool]:
        """Returns a vector, and whether the GPU copies it without a mirror.
        Memory that may be freed is never registered: the driver would go on
        using its old pages."""
        vector = vector_at(self._client, address)
        if not self._client.is_shared(address):
            return vector, True
        flags = WRITABLE if address == self._push else READ_ONLY
        is_pinned = pin(vector, flags, self._device)
        if is_pinned:
            self._client.before_closing.append(lambda: unpin(address))
        else:
            self._warn(
                f"the driver of {_cuda.get_device_name(self._device)} cannot "
                f"pin {'read-only ' * (flags == READ_ONLY)}shared memory, so "
                "each exchange takes one more copy in main memory")
        return vector, is_pinned

    def _make_mirror(self, dtype: torch.dtype) -> Tensor:
        with torch.inference_mode(False):
            return torch.empty(self._client.memory.n_floats, dtype=dtype,
                               pin_memory=True)


def map_memory(client: Client, device: torch.device,
               warn: Callable[[str], None]) -> Mapped:
    return (Streamed(client, device, warn) if device.type == "cuda"
            else Mapped(client))
