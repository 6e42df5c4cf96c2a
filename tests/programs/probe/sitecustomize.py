# SPDX-License-Identifier: Apache-2.0
"""Runs in every Python process of a program, both alone and under ebsp.

It records the model after each step of an optimizer, removes the noise for
which a program may have no option, and refuses connections to other machines.
It can also emulate a device. trial.py gives it its settings.
With the setting "paced" it records the times of passes in place of the model.
"""
from __future__ import annotations

import base64
import gc
import json
import os
import re
import signal
import socket
import sys
import time
from pathlib import Path
from typing import Any, Iterable

_SETTINGS = json.loads(os.environ["PROGRAMS_PROBE"])
_RANK = int(os.getenv("EBSP_RANK") or os.getenv("RANK") or 0)
_NUMBERS_OF_A_TENSOR = 100
_SHORTEST_SLEEP = 0.001  # in seconds
# It is opened now, before ebsp leaves the program's files to the lead.
# Every worker can go on writing to a file that it has also opened for reading.
_records = os.open(_SETTINGS["records"], os.O_APPEND | (
    os.O_RDWR if "paced" in _SETTINGS else os.O_WRONLY))


def _write_record(**fields: Any) -> None:
    os.write(_records, json.dumps({
        "rank": _RANK, "pid": os.getpid(), **fields}).encode() + b"\n")


def _find_stride(tensor: Any) -> int:
    return int(tensor.numel()) // _NUMBERS_OF_A_TENSOR + 1


def _sample(tensors: list[Any]) -> str:
    return base64.b64encode(b"".join(
        x.detach().float().numpy().ravel()[::_find_stride(x)].tobytes()
        for x in tensors)).decode()


def _await_replacement(log: Path) -> None:
    """Its imports may take longer than the rest of a short training."""
    while not re.search(r"(?s)starting it again.*(waits to enter|life=1 end)",
                        log.read_text(errors="replace")):
        time.sleep(0.2)


class _Recorder:
    def __init__(self) -> None:
        self.n_products = 0  # those that _LayerDevice has seen so far
        self._parameters: list[Any] = []
        self._norms: list[Any] = []
        self._step = 0

    def before_step(self, optimizer: Any, *_: Any) -> None:
        self.begin(x for group in optimizer.param_groups
                   for x in group["params"])

    def begin(self, parameters: Iterable[Any]) -> None:
        if self._parameters:
            return
        self._parameters = [x for x in parameters if x.requires_grad]
        norm_class = sys.modules["torch.nn.modules.batchnorm"]._BatchNorm
        norms = {id(x.weight): x for x in gc.get_objects()
                 if issubclass(type(x), norm_class)}
        self._norms = [norms[id(x)] for x in self._parameters
                       if id(x) in norms]
        self._record()

    def after_step(self, *_: Any) -> None:
        self._step += 1
        self._record()
        if [_RANK, self._step] == _SETTINGS.get("hold_at"):
            _await_replacement(Path(_SETTINGS["log"]))
        if ([_RANK, self._step] != _SETTINGS.get("fault_at")
                or int(os.environ["EBSP_RESTARTS"])):
            return
        if path := _SETTINGS.get("interrupt"):
            os.kill(json.loads(Path(path).read_text())["pid"], signal.SIGINT)
        else:
            os.kill(os.getpid(), signal.SIGKILL)

    def _record(self) -> None:
        _write_record(
            time=time.time(), parameters=_sample(self._parameters),
            products=self.n_products,
            strides=[(x.numel(), _find_stride(x)) for x in self._parameters],
            statistics=_sample([
                x for norm in self._norms
                for x in (norm.running_mean, norm.running_var)]))


_recorder = _Recorder()


class _LayerDevice:
    """Lets each linear or convolutional layer sleep for the products that it
    really computes, and twice as long in the backward pass. So the time is
    right however the workers divide the rows, and in validations, too."""

    def __init__(self, torch: Any, each_product: float) -> None:
        self._each_product, self._pid = each_product, os.getpid()
        self._seconds_owed = 0.0
        for name in "linear", "conv2d", "conv_transpose2d":
            self._watch(torch.nn.functional, name)

    def _watch(self, functions: Any, name: str) -> None:
        def watching(input: Any, weight: Any, *args: Any,
                     **options: Any) -> Any:
            output = compute(input, weight, *args, **options)
            # The processes of a loader may blur pictures with a convolution.
            if not output.is_meta and os.getpid() == self._pid:
                places = input if "transpose" in name else output
                self._charge(output, places.numel() * weight.shape[1:].numel())
            return output

        compute = getattr(functions, name)
        setattr(functions, name, watching)

    def _charge(self, output: Any, n_products: int) -> None:
        self._wait(n_products)
        if output.requires_grad:
            output.register_hook(lambda _: self._wait(2 * n_products))
        elif self._each_product:  # The last such record ends a validation.
            _write_record(time=time.time())

    def _wait(self, n_products: int) -> None:
        """A sleep lasts longer than asked, so the next one is shorter."""
        _recorder.n_products += n_products
        self._seconds_owed += n_products * self._each_product
        if self._seconds_owed > _SHORTEST_SLEEP:
            start = time.monotonic()
            time.sleep(self._seconds_owed)
            self._seconds_owed -= time.monotonic() - start


class _PacedDevice:
    """Gives each pass that PyTorch really computes a fixed time, so that the
    speed of the processor does not matter. A pass begins with the first layer
    that is trained, and ends with the backward pass. The device sleeps for
    whatever the computation leaves of that time. A validation sleeps for a
    third of it. It may use a copy of the model, so only the shape of that
    layer's weight tells it."""

    def __init__(self, torch: Any, each_sample: float) -> None:
        self._torch, self._each_sample = torch, each_sample
        self._first_layer: Any = None
        self._first_shape = None
        self._start, self._n_samples = 0.0, 0
        self._run = torch.autograd._engine_run_backward
        torch.autograd._engine_run_backward = self._run_and_wait
        for layer in torch.nn.Linear, torch.nn.Conv2d:
            self._watch(layer)

    def _watch(self, layer: Any) -> None:
        def watching(module: Any, x: Any) -> Any:
            if not self._torch.is_grad_enabled():
                if module.weight.shape == self._first_shape and not x.is_meta:
                    time.sleep(self._each_sample * len(x) / 3)
            # If the first layer comes again, its last pass had no backward.
            elif (self._first_layer in (None, module)
                  and module.weight.requires_grad):
                self._first_layer = module
                self._first_shape = module.weight.shape
                self._start, self._n_samples = time.time(), len(x)
            return forward(module, x)

        forward, layer.forward = layer.forward, watching

    def _run_and_wait(self, roots: Any, *args: Any, **options: Any) -> Any:
        if self._first_layer is None:
            return self._run(roots, *args, **options)
        # The first callback runs before those that exchange the gradients,
        # so their time is not hidden in the sleep.
        engine = self._torch.autograd.Variable._execution_engine
        self._first_layer = None
        with roots[0].register_hook(
                lambda _: engine.queue_callback(self._wait)):
            return self._run(roots, *args, **options)

    def _wait(self) -> None:
        left = self._start + self._each_sample * self._n_samples - time.time()
        time.sleep(max(left, 0))
        _write_record(start=self._start, end=time.time(),
                      samples=self._n_samples, overrun=max(-left, 0))


def _hold_optimizers(optimizer: Any, gate: str) -> None:
    """Lets the first optimizer wait until a file exists. So several programs
    can finish their imports before any of them is timed."""
    def hold(self: Any, *args: Any, **options: Any) -> None:
        make(self, *args, **options)
        if not os.path.exists(gate):
            _write_record(is_ready=True)
        while not os.path.exists(gate):
            time.sleep(0.02)

    make, optimizer.__init__ = optimizer.__init__, hold


def _never_apply(layer: Any) -> None:
    layer.p = property(lambda _: 0.0, lambda *_: None)


def _patch_torch(torch: Any) -> None:
    torch.manual_seed(0)
    _never_apply(torch.nn.Dropout)
    # Some programs still use these decorators, which PyTorch has dropped.
    for name in ("script", "script_if_tracing", "_script_if_tracing",
                 "interface"):
        vars(torch.jit).setdefault(name, lambda function: function)
    if "paced" in _SETTINGS:
        _PacedDevice(torch, _SETTINGS["paced"][_RANK])
        # Other workers may wait until the lead has joined, so it is not held.
        if _RANK or len(_SETTINGS["paced"]) == 1:
            _hold_optimizers(torch.optim.Optimizer, _SETTINGS["gate"])
        return
    hooks = sys.modules["torch.optim.optimizer"]
    hooks.register_optimizer_step_pre_hook(_recorder.before_step)
    hooks.register_optimizer_step_post_hook(_recorder.after_step)
    if "each_product" in _SETTINGS:
        _LayerDevice(torch, _SETTINGS["each_product"][_RANK])


def _patch_fastai(optimizers: Any) -> None:
    def step(self: Any, *args: Any, **options: Any) -> None:
        _recorder.before_step(self)
        own(self, *args, **options)
        _recorder.after_step()

    own, optimizers.Optimizer.step = optimizers.Optimizer.step, step


def _patch_keras(optimizers: Any) -> None:
    def apply(self: Any, gradients: Any, variables: Any) -> None:
        _recorder.begin(x.value for x in variables)
        own(self, gradients, variables)
        _recorder.after_step()

    own, optimizers.BaseOptimizer.apply = optimizers.BaseOptimizer.apply, apply


def _patch_transforms(transforms: Any) -> None:
    _never_apply(transforms.RandomHorizontalFlip)
    transforms.RandomResizedCrop.get_params = staticmethod(
        lambda picture, *_: (0, 0, picture.height, picture.width))


_PATCHES = {"torch": _patch_torch, "torchvision.transforms": _patch_transforms,
            # These have optimizers of their own, without PyTorch's hooks.
            "fastai.optimizer": _patch_fastai,
            "keras.src.optimizers.base_optimizer": _patch_keras}


class _Finder:
    def find_spec(self, name: str, path: Any = None,
                  target: Any = None) -> Any:
        if name not in _PATCHES:
            return None
        later = sys.meta_path[sys.meta_path.index(self) + 1:]
        spec: Any = next(filter(None, (x.find_spec(name, path, target)
                                       for x in later)))
        execute = spec.loader.exec_module

        def execute_and_patch(module: Any) -> None:
            execute(module)
            _PATCHES[name](module)

        spec.loader.exec_module = execute_and_patch
        return spec


def _refuse_other_machines(sockets: Any) -> None:
    resolve, connect = sockets.getaddrinfo, sockets.socket.connect
    local = None, "", "localhost", "127.0.0.1", "::1", socket.gethostname()

    def check(host: Any) -> Any:
        if host not in local:
            print(f"the test refuses a connection to {host}", file=sys.stderr)
            raise socket.gaierror(socket.EAI_NONAME, "the test has no network")
        return host

    def connect_locally(self: Any, address: Any) -> None:
        if isinstance(address, tuple):
            check(address[0])
        connect(self, address)

    sockets.socket.connect = connect_locally
    sockets.getaddrinfo = lambda host, *more, **options: resolve(
        check(host), *more, **options)


sys.meta_path.insert(0, _Finder())
_refuse_other_machines(socket)
gc.set_threshold(100_000)  # the imports take less time
