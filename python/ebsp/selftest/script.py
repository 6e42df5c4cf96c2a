# SPDX-License-Identifier: Apache-2.0
"""The training script of the self-test.

Without an argument it describes the machine. Else the argument has, as JSON,
a Scene, a Worker for each rank, and the name of a fault. Each process leaves
what it has seen in "result-RANK.json".
"""
from __future__ import annotations

import contextlib
import json
import os
import signal
import sys
import time
from pathlib import Path
from typing import Any, Callable, Iterable

import torch
from torch import Tensor, nn
from torch.utils.data import DataLoader

import ebsp.torch as ebsp
from ebsp.selftest.scene import Scene, Worker

_INPUTS, _ROWS = 64, 4096
_REPORTED = 4096  # numbers of each parameter
# The first scale overflows by far, and the second does not come near to that.
_FIRST_SCALE, _SCALE = 2.0 ** 40, 2.0 ** 10
_PATIENCE_S = 600
# A script that calls ebsp.rank() would keep its lead, however slow that is.
_RANK = int(os.environ.get("EBSP_RANK", 0))


def _describe_machine() -> dict[str, Any]:
    found = {"torch": torch.__version__, "device": "cpu", "gpus": [],
             "bfloat16": True}
    for device in "xpu", "cuda":
        backend = getattr(torch, device)
        if backend.is_available():
            cards = map(backend.get_device_properties,
                        range(backend.device_count()))
            found.update(device=device, bfloat16=backend.is_bf16_supported(),
                         gpus=[(x.name, x.total_memory) for x in cards])
    return found


def _wait_until(is_ready: Callable[[], bool]) -> None:
    deadline = time.monotonic() + _PATIENCE_S
    while not is_ready():
        if time.monotonic() > deadline:
            raise TimeoutError("the fault of this check has not come about")
        time.sleep(0.05)


def _kill(step: int) -> None:
    """The survivor takes two steps alone, and then awaits the replacement."""
    if (step, _RANK, os.environ["EBSP_RESTARTS"]) == (3, 1, "0"):
        os.kill(os.getpid(), signal.SIGKILL)
    if step == 6:
        _wait_until(lambda: "waits to enter" in Path("run/log").read_text())


def _pause(step: int) -> None:
    """The run is stopped meanwhile."""
    if step == 5 and _RANK == 0:
        Path("paused").touch()
        _wait_until(Path("go").exists)


_FAULTS = {"": lambda step: None, "kill": _kill, "pause": _pause}


class _Training:
    def __init__(self, scene: Scene, worker: Worker) -> None:
        self._scene, self._device = scene, worker.device
        self._backend: Any = None
        if worker.device != "cpu":
            self._backend = getattr(torch, worker.device)
        self._is_scaled = worker.precision == "float16"
        dtype = (torch.bfloat16 if worker.precision == "bfloat16"
                 else torch.float32)
        torch.manual_seed(0)
        x = torch.randn(_ROWS, _INPUTS)
        self._x = x.to(worker.device, dtype)
        self._y = x.sin().to(worker.device)
        self._model = self._make_model().to(worker.device, dtype)
        if worker.is_spread:
            self._spread_model()
        self._opt = torch.optim.SGD(self._model.parameters(), 0.1,
                                    momentum=0.9)
        self._scaler = torch.amp.GradScaler(
            self._device, _FIRST_SCALE, backoff_factor=_SCALE / _FIRST_SCALE,
            enabled=self._is_scaled)
        self._seen: dict[str, Any] = {"largest": 0, "ends": [], "times": []}

    def _make_model(self) -> Any:
        """BatchNorm couples the samples, so only whole mini-batches fit it."""
        scene, layers = self._scene, list[Any]()
        for n in _INPUTS, *[scene.width] * scene.depth:
            layers += nn.Linear(n, scene.width), nn.Tanh()
        if scene.window:
            layers.append(nn.BatchNorm1d(scene.width))
        return nn.Sequential(*layers, nn.Linear(scene.width, _INPUTS))

    def _spread_model(self) -> None:
        """Hooks move the activations, as they do under device_map."""
        second = torch.device(self._device, 1)
        later = self._model[len(self._model) // 2:].to(second)
        later[0].register_forward_pre_hook(lambda _, x: x[0].to(second))
        later[-1].register_forward_hook(lambda _, x, y: y.to(self._device))

    def _read_clock(self) -> float:
        if self._backend:
            self._backend.synchronize()
        return time.monotonic()

    def _sample_parameters(self) -> list[float]:
        flat = (x.detach().cpu().flatten() for x in self._model.parameters())
        return [number for x in flat
                for number in x[::len(x) // _REPORTED | 1].tolist()]

    def _make_pass(self, rows: Tensor) -> None:
        self._seen["largest"] = max(self._seen["largest"], len(rows))
        rows = rows[:, None] + torch.arange(self._scene.length)
        rows = (rows.flatten() % _ROWS).to(self._device, non_blocking=True)
        with (torch.autocast(self._device, torch.float16) if self._is_scaled
              else contextlib.nullcontext()):
            output = self._model(self._x[rows])
        loss = (output.float() - self._y[rows]).square().mean()
        self._scaler.scale(loss / (self._scene.window or 1)).backward()

    def train(self, window: Iterable[Tensor]) -> None:
        self._opt.zero_grad(set_to_none=False)
        for rows in window:
            self._make_pass(rows)
        self._scaler.step(self._opt)
        self._scaler.update()

    def time_exchange(self, window: Iterable[Tensor]) -> None:
        """Times a pass without an exchange, an exchange that has no pass to
        hide behind, and both together."""
        rows, = window

        def only_pass() -> None:
            with ebsp.no_sync():
                self._make_pass(rows)

        def only_exchange() -> None:
            total: Any = sum(x.sum() for x in self._model.parameters())
            total.backward()

        def both() -> None:
            self._make_pass(rows)

        times = []
        for part in only_pass, only_exchange, both:
            self._opt.zero_grad(set_to_none=True)
            self._read_clock()
            ebsp.mean(0.0)  # all begin together
            began = self._read_clock()
            part()
            times.append(self._read_clock() - began)
        self._seen["times"].append(times)
        self._opt.step()

    def run(self, fault: Callable[[int], None]) -> dict[str, Any]:
        scene, seen = self._scene, self._seen
        seen["first"] = self._sample_parameters()
        samples: Any = range(scene.steps * scene.batch * (scene.window or 1))
        loader = ebsp.join(self._model, self._opt,
                           DataLoader(samples, scene.batch, shuffle=True))
        windows: Any = (ebsp.windows(loader, scene.window) if scene.window
                        else ([rows] for rows in loader))
        for window in windows:
            fault(ebsp.steps())
            getattr(self, scene.task)(window)
            seen["ends"].append(self._read_clock())
        seen["peak"] = self._backend and self._backend.max_memory_allocated()
        return {**seen, "last": self._sample_parameters()}


def main() -> None:
    if len(sys.argv) == 1:
        print(json.dumps(_describe_machine()))
        return
    scene, workers, fault = json.loads(sys.argv[1])
    training = _Training(Scene(*scene), Worker(*workers[_RANK]))
    Path(f"result-{_RANK}.json").write_text(
        json.dumps(training.run(_FAULTS[fault])))


if __name__ == "__main__":
    main()
