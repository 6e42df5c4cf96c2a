# SPDX-License-Identifier: Apache-2.0
"""Copies the bytes of dense tensors to and from the files of ebsp._tree."""
from __future__ import annotations

import ctypes
import functools
import warnings
from typing import Any, Sequence

import torch
from torch import Tensor

from ... import _tree
from ..._patch.pytorch import cut
from .anatomy import is_dense, is_ordinary, is_wrapper, strip

_INTEGERS = {1: torch.int8, 2: torch.int16, 4: torch.int32, 8: torch.int64}
_PIECE = 1 << 20  # numbers that a device may have to rearrange at once


def as_integers(x: Tensor) -> Tensor:
    """The bits of its numbers. Types such as uint4 have no kernels."""
    x = x.resolve_conj().resolve_neg()
    real = torch.view_as_real(x) if x.is_complex() else x
    return real.view(_INTEGERS[real.element_size()])


def _is_in_order(x: Tensor) -> bool:
    return is_dense(x) and x.is_contiguous() and not (x.is_conj()
                                                      or x.is_neg())


def as_dense(x: Tensor) -> Tensor:
    """The values of a sparse tensor or a wrapper, which has to compute them.
    """
    if not is_wrapper(x):
        return strip(x).to_dense()
    if type(x).dequantize is not Tensor.dequantize:
        return x.detach().dequantize().to(x.dtype)
    dense = torch.empty(x.shape, dtype=x.dtype, device=x.device)
    dense.copy_(x.detach())
    return dense


def _write(x: Tensor, address: int) -> None:
    pieces = [x] if _is_in_order(x) else cut(as_dense(x), _PIECE)
    for piece in map(as_integers, pieces):
        size = piece.numel() * piece.element_size()
        place = (ctypes.c_char * size).from_address(address)
        torch.frombuffer(place, dtype=piece.dtype).view(piece.shape).copy_(
            piece)
        address += size


def _save(x: Any) -> tuple[str, Sequence[int], _tree.Part] | None:
    """Gives only the values. ebsp._state.torch.values keeps all the rest."""
    if is_usual := is_ordinary(x):
        x = x.detach()
    elif x.is_nested or x.is_meta:
        return None
    elif not is_wrapper(x):
        x = x.dequantize() if x.is_quantized else strip(x)
    name = str(x.dtype).rpartition(".")[2] + " sparse" * x.is_sparse
    size = x.numel() * x.element_size()
    if x.is_cpu and (is_usual or _is_in_order(x)):
        return name, x.shape, _tree.Part(x.data_ptr(), size, x)
    return name, x.shape, _tree.Part(0, size, x, functools.partial(_write, x))


def _borrow(name: str, shape: Sequence[int], data: memoryview) -> Tensor:
    kind, _, layout = name.partition(" ")
    dtype = vars(torch)[kind]
    if not data:
        return torch.empty(0, dtype=dtype, device="cpu").view(shape)
    _spend_warning()
    dense = torch.frombuffer(data, dtype=dtype).view(shape)
    if dense.element_size() > 8 and dense.data_ptr() % dense.element_size():
        dense = copy(dense)  # the kernels for complex128 need it aligned
    return dense.to_sparse(1) if layout else dense


@functools.lru_cache(maxsize=None)
def _spend_warning() -> None:
    """PyTorch warns once in a process about a buffer that is read-only."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        torch.frombuffer(b"\0", dtype=torch.uint8)


def copy(x: Tensor, device: torch.device | None = None) -> Tensor:
    """A tensor with memory of its own, by default on the same device."""
    if x.is_sparse:
        return x.to(device or x.device, copy=True)
    new = torch.empty(x.shape, dtype=x.dtype, device=device or x.device)
    fill(new, x)
    return new


def can_fill(own: Tensor, x: Tensor) -> bool:
    return (_is_in_order(own) and is_dense(x)
            and (own.shape, own.dtype) == (x.shape, x.dtype)
            and not (own.is_inference() or own.grad_fn))


def fill(own: Tensor, x: Tensor) -> None:
    as_integers(own.data).copy_(as_integers(x))


_tree.ARRAY_KINDS["torch"] = _tree.ArrayKind(
    lambda x: isinstance(x, Tensor), _save, _borrow, copy)
