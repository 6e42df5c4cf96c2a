# SPDX-License-Identifier: Apache-2.0
"""`import standin` gives PyTorch CUDA devices that are made of the processor.

README.md describes it and its variables. This module replaces the functions of
torch.cuda that would call the driver, and the library all that is below them.
"""
from __future__ import annotations

import atexit
import contextlib
import ctypes
import itertools
import os
import time
import uuid
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import torch

# Values of cudaError_t, and flags of cudaHostRegister.
_INVALID_VALUE, _NOT_SUPPORTED = 1, 801
_PORTABLE, _READ_ONLY, _ALL_FLAGS = 0x01, 0x08, 0x0f
_MAX_DEVICES = 16
_CUDA = 1  # in c10::DeviceType
# The library has its own kernels for these operators, or they touch no values.
_NOT_COMPUTING = {
    "empty", "empty_strided", "resize_", "set_", "copy_", "view", "as_strided",
    "_reshape_alias", "unfold", "view_as_real", "view_as_complex", "is_set_to",
    "record_stream"}
# These have no kernel for CUDA, but would choose one of cuDNN.
_CONVOLUTIONS = {"aten::convolution", "aten::convolution_backward"}


class Card(ctypes.Structure):
    """The settings and the memory of a device; state.hpp explains each."""
    _fields_ = [(name, ctypes.c_double)
                for name in ("memory", "flops", "bus", "used", "peak")]


class State(ctypes.Structure):
    """The counters of the process, and the members of the first Card."""
    _anonymous_ = ["first"]
    _fields_ = [*((name, ctypes.c_double) for name in (
        "n_devices", "has_error", "kernels", "waits", "copies_up", "bytes_up",
        "copies_down", "bytes_down", "pageable", "stale", "spoiled")),
        ("first", Card)]


_library = ctypes.CDLL(str(Path(__file__).with_name("libstandin.so")))
_library.standin_spend.restype = ctypes.c_double
_library.standin_synchronize.restype = None
state = State.in_dll(_library, "standin_state")
# CUDA ignores all entries from the first invalid one on.
_visible = [int(entry) for entry in itertools.takewhile(
    str.isdigit, os.environ.get("CUDA_VISIBLE_DEVICES", "0").split(","))]
del _visible[_MAX_DEVICES:]
cards = (Card * len(_visible)).from_address(ctypes.addressof(state.first))
_generators: Any = tuple(torch.Generator() for _ in _visible)


def spend(seconds: float) -> float:
    """Queues a kernel of this length in the current stream. Returns when it
    ends, by time.monotonic."""
    return float(_library.standin_spend(ctypes.c_double(seconds)))


def _get_setting(name: str, default: str, index: int) -> str:
    """Returns a visible device's entry in a variable."""
    entries = os.environ.get(f"STANDIN_{name}", default).split(",")
    return entries[_visible[index] % len(entries)]


_torch: Any = torch  # for the names that have no annotations


class _Event(_torch.Event):  # type: ignore[misc]
    """Is torch.cuda.Event. PyTorch's general classes call backend.hpp."""

    def __new__(cls, enable_timing: bool = False, *flags: bool,
                **named_flags: bool) -> Any:
        # The method elapsed_time refuses an object of a subclass.
        return _torch.Event("cuda", enable_timing=enable_timing)


class _Stream(_torch.Stream):  # type: ignore[misc]
    """Is torch.cuda.Stream. A priority changes nothing."""

    def __new__(cls, device: Any = None, priority: int = 0) -> Any:
        return super().__new__(cls, torch.device("cuda", _find_index(device)))


def _find_index(device: Any) -> int:
    cuda: Any = torch.cuda
    index = int(cuda._get_device_index(device, optional=True))
    if index >= len(_visible):
        raise RuntimeError("CUDA error: invalid device ordinal")
    return index


def _get_major(index: int) -> int:
    return int(_get_setting("CAPABILITY", "8", index))


def _describe(index: int) -> SimpleNamespace:
    number = _visible[index]
    return SimpleNamespace(
        name=f"stand-in {number}", major=_get_major(index), minor=6,
        uuid=uuid.uuid5(uuid.NAMESPACE_OID, str(number)),
        total_memory=int(cards[index].memory), is_integrated=0)


def _get_used(device: Any = None) -> int:
    return int(cards[_find_index(device)].used)


def _get_free_and_total(device: Any = None) -> tuple[int, int]:
    total = int(cards[_find_index(device)].memory)
    return total - _get_used(device), total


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
    supported = _get_setting("PIN", "all", _find_index(None))
    if supported == "none" or (flags & _READ_ONLY and supported != "all"):
        return _remember(_NOT_SUPPORTED)
    permission = "r" if flags & _READ_ONLY else "w"
    if (size == 0 or flags & ~_ALL_FLAGS
            or not _is_mapped(address, address + size, permission)):
        return _remember(_INVALID_VALUE)
    return _remember(_library.standin_register(
        ctypes.c_void_p(address), ctypes.c_size_t(size), flags & _PORTABLE))


def _unregister(address: int) -> int:
    """Is cudaHostUnregister."""
    return _remember(_library.standin_unregister(ctypes.c_void_p(address)))


def _exchange_device(index: int) -> int:
    """Chooses a device and returns the old one, unless `index` is negative."""
    if index < 0:
        return -1
    old: int = _library.standin_get_device()
    _library.standin_set_device(_find_index(index))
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
        (ctypes.c_void_p * len(_visible))(*(x._cdata for x in _generators)))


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
        _get_device_properties=_describe,
        mem_get_info=_get_free_and_total,
        memory_allocated=_get_used,
        memory_reserved=lambda device=None: _get_used(device),
        max_memory_allocated=lambda device=None: int(
            cards[_find_index(device)].peak),
        is_bf16_supported=lambda including_emulation=True: (
            including_emulation or _get_major(_find_index(None)) >= 8),
        default_generators=_generators,
        empty_cache=lambda: None,
        cudart=lambda: SimpleNamespace(cudaHostRegister=_register,
                                       cudaHostUnregister=_unregister),
        Event=_Event,
        Stream=_Stream,
        default_stream=lambda device=None: _find_stream(0, device),
        current_stream=lambda device=None: _find_stream(
            _library.standin_get_stream(_find_index(device)), device),
        set_stream=lambda stream: _library.standin_set_stream(
            stream.device_index, stream.stream_id),
        is_current_stream_capturing=lambda: False,
        synchronize=lambda device=None: _library.standin_synchronize(
            _find_index(device)))
    # This module has imported the originals by name.
    for name in "_lazy_init", "current_device", "device_count":
        setattr(cuda.random, name, getattr(cuda, name))


def _choose_plain_attention() -> None:
    """PyTorch asks for cuDNN in its first choice, whatever is enabled."""
    for kind in "cudnn", "flash", "mem_efficient":
        getattr(torch.backends.cuda, f"enable_{kind}_sdp")(False)
    with contextlib.suppress(RuntimeError):
        _torch.nn.functional.scaled_dot_product_attention(
            *[torch.empty(1, 1, 1, 1, device="cuda")] * 3)
    cards[0].peak = 0


def _read_settings() -> None:
    state.n_devices = len(_visible)
    for index, card in enumerate(cards):
        card.memory, card.flops, card.bus = (
            float(_get_setting(name, "1e18", index))
            for name in ("MEMORY", "FLOPS", "BUS"))


def _is_autograd_running() -> bool:
    with contextlib.suppress(OSError):  # a thread may end meanwhile
        return any("(pt_autograd" in text and ") S " not in text
                   for text in map(Path.read_text,
                                   Path("/proc/self/task").glob("*/stat")))
    return True


def _await_autograd() -> None:
    """backward() returns before the thread of a device has freed its task. If
    that asks for the GIL while Python ends, the process aborts. A thread that
    waits for the GIL sleeps, too, so one look is not enough."""
    quiet = 0
    while quiet < 2:
        time.sleep(0.001)
        quiet = 0 if _is_autograd_running() else quiet + 1


if _visible:
    atexit.register(_await_autograd)
    _read_settings()
    _replace_kernels()
    _replace_functions()
    _choose_plain_attention()
