# SPDX-License-Identifier: Apache-2.0
"""`import standin` gives PyTorch a CUDA device that is made of the processor.

README.md describes it and its variables. This module replaces the functions of
torch.cuda that would call the driver, and the library all that is below them.
"""
from __future__ import annotations

import ctypes
import itertools
import os
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import torch

# Values of cudaError_t, and flags of cudaHostRegister.
_INVALID_VALUE, _NOT_SUPPORTED = 1, 801
_READ_ONLY, _ALL_FLAGS = 0x08, 0x0f
_CUDA = 1  # in c10::DeviceType
# The library has its own kernels for these operators, or they touch no values.
_NOT_COMPUTING = {
    "empty", "empty_strided", "resize_", "set_", "copy_", "view", "as_strided",
    "_reshape_alias", "unfold", "view_as_real", "view_as_complex", "is_set_to",
    "record_stream"}
# These have no kernel for CUDA, but would choose one of cuDNN.
_CONVOLUTIONS = {"aten::convolution", "aten::convolution_backward"}


class State(ctypes.Structure):
    """The settings and counters of the device; state.hpp explains each."""
    _fields_ = [(name, ctypes.c_double) for name in (
        "memory", "flops", "bus", "n_devices", "has_error", "used", "peak",
        "kernels", "waits", "copies_up", "bytes_up", "copies_down",
        "bytes_down", "pageable", "stale", "spoiled")]


_library = ctypes.CDLL(str(Path(__file__).with_name("libstandin.so")))
_library.standin_spend.restype = ctypes.c_double
_library.standin_synchronize.restype = None
state = State.in_dll(_library, "standin_state")
_generator: Any = torch.Generator()
# CUDA ignores all entries from the first invalid one on.
_visible = [int(entry) for entry in itertools.takewhile(
    str.isdigit, os.environ.get("CUDA_VISIBLE_DEVICES", "0").split(","))]


def spend(seconds: float) -> float:
    """Queues a kernel of this length in the current stream. Returns when it
    ends, by time.monotonic."""
    return float(_library.standin_spend(ctypes.c_double(seconds)))


def _get_setting(name: str, default: str) -> str:
    """Returns the first visible device's entry in a variable."""
    entries = os.environ.get(f"STANDIN_{name}", default).split(",")
    return entries[_visible[0] % len(entries)]


_torch: Any = torch  # whose types are checked against version 1.13


class _Event(_torch.Event):  # type: ignore[misc]
    """Is torch.cuda.Event. PyTorch's general classes call backend.hpp."""

    def __new__(cls, *flags: bool, **named_flags: bool) -> Any:
        return super().__new__(cls, "cuda")


class _Stream(_torch.Stream):  # type: ignore[misc]
    """Is torch.cuda.Stream. A priority changes nothing."""

    def __new__(cls, device: Any = None, priority: int = 0) -> Any:
        return super().__new__(cls, torch.device("cuda", _find_index(device)))


def _find_index(device: Any) -> int:
    cuda: Any = torch.cuda
    return int(cuda._get_device_index(device, optional=True))


def _find_stream(number: int, device: Any) -> Any:
    return _torch.Stream.__new__(_Stream, stream_id=number,
                                 device_index=_find_index(device),
                                 device_type=_CUDA)


def _is_mapped(begin: int, end: int, permission: str) -> bool:
    """Tells whether all of a range is mapped with the permission r or w."""
    for line in Path("/proc/self/maps").read_text().splitlines():
        addresses, permissions = line.split()[:2]
        low, high = (int(address, 16) for address in addresses.split("-"))
        if low <= begin < high and permission in permissions:
            begin = high
    return begin >= end


def _remember(error: int) -> int:
    """Leaves an error for the next launch; a success clears none."""
    if error:
        state.has_error = error
    return error


def _register(address: int, size: int, flags: int) -> int:
    """Is cudaHostRegister."""
    supported = _get_setting("PIN", "all")
    if supported == "none" or (flags & _READ_ONLY and supported != "all"):
        return _remember(_NOT_SUPPORTED)
    permission = "r" if flags & _READ_ONLY else "w"
    if (size == 0 or flags & ~_ALL_FLAGS
            or not _is_mapped(address, address + size, permission)):
        return _remember(_INVALID_VALUE)
    return _remember(_library.standin_register(ctypes.c_void_p(address),
                                               ctypes.c_size_t(size)))


def _unregister(address: int) -> int:
    """Is cudaHostUnregister."""
    return _remember(_library.standin_unregister(ctypes.c_void_p(address)))


def _exchange_device(index: int) -> int:
    """Chooses a device and returns the old one, unless `index` is negative."""
    if index < 0:
        return -1
    if index >= len(_visible):
        raise RuntimeError("CUDA error: invalid device ordinal")
    old: int = _library.standin_get_device()
    _library.standin_set_device(index)
    return old


def _replace_kernels() -> None:
    core: Any = torch._C
    computing = [
        name.encode() for name in core._dispatch_get_all_op_names()
        if name.startswith("aten::")
        and name.removeprefix("aten::").split(".")[0] not in _NOT_COMPUTING
        and (name in _CONVOLUTIONS
             or core._dispatch_has_kernel_for_dispatch_key(name, "CUDA"))]
    _library.standin_install(
        (ctypes.c_char_p * (len(computing) + 1))(*computing, None),
        ctypes.c_void_p(_generator._cdata))


def _replace_functions() -> None:
    cuda: Any = torch.cuda
    vars(cuda).update(
        _initialized=True,
        _lazy_init=lambda: None,
        init=lambda: None,
        is_available=lambda: True,
        device_count=lambda: len(_visible),
        current_device=lambda: _library.standin_get_device(),
        set_device=lambda device: _exchange_device(
            cuda._get_device_index(device)),
        _exchange_device=_exchange_device,
        # torch.compile tells these two apart by their identity.
        _maybe_exchange_device=lambda index: _exchange_device(index),
        _get_device_properties=lambda index: SimpleNamespace(
            name=f"stand-in {_visible[index]}", major=8, minor=6,
            total_memory=int(state.memory)),
        is_bf16_supported=lambda including_emulation=True: True,
        default_generators=(_generator,) * len(_visible),
        empty_cache=lambda: None,
        cudart=lambda: SimpleNamespace(cudaHostRegister=_register,
                                       cudaHostUnregister=_unregister),
        Event=_Event,
        Stream=_Stream,
        default_stream=lambda device=None: _find_stream(0, device),
        current_stream=lambda device=None: _find_stream(
            _library.standin_get_stream(), device),
        set_stream=lambda stream: _library.standin_set_stream(
            stream.stream_id),
        is_current_stream_capturing=lambda: False,
        synchronize=lambda device=None: _library.standin_synchronize())
    # This module has imported the originals by name.
    for name in "_lazy_init", "current_device", "device_count":
        setattr(cuda.random, name, getattr(cuda, name))


if _visible:
    state.n_devices = len(_visible)
    state.memory = float(_get_setting("MEMORY", "1e18"))
    state.flops = float(_get_setting("FLOPS", "1e18"))
    state.bus = float(_get_setting("BUS", "1e18"))
    _replace_kernels()
    _replace_functions()
