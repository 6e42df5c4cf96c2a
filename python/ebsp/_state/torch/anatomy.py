# SPDX-License-Identifier: Apache-2.0
"""The dense tensors of which any other tensor is made.

A subclass may implement few operators, or have no memory of its own. So it is
never asked to compute: its memory and its attributes are all that it is.
"""
from __future__ import annotations

from typing import Any, Iterator, NamedTuple

import torch
from torch import Tensor
from torch.nn import Parameter

from ..._patch import pytorch
from ..._tree import damaged
from .. import classes
from ..forms import FORMS, Form, of_type

_BY_ROWS = torch.sparse_csr, torch.sparse_bsr
_BY_COLUMNS = torch.sparse_csc, torch.sparse_bsc
_CONSTANTS = torch.dtype, torch.layout, torch.memory_format, torch.qscheme


def is_subclass(x: Tensor) -> bool:
    return type(x) not in (Tensor, Parameter) and not x.is_nested


def is_wrapper(x: Tensor) -> bool:
    """Whether it is of a subclass that has its numbers in its attributes."""
    return is_subclass(x) and not pytorch.has_memory(x)


def is_dense(x: Tensor) -> bool:
    """Whether its numbers lie in its own memory, one for each index."""
    return x.layout == torch.strided and not (
        x.is_quantized or x.is_meta or x.is_nested or is_wrapper(x))


def has_wide_floats(x: Tensor) -> bool:
    """Whether it is dense, and its numbers are floats of at least 16 bits."""
    return is_dense(x) and x.is_floating_point() and x.element_size() > 1


def is_ordinary(x: Any) -> bool:
    """A quick test for the usual tensor, which is dense and in order."""
    return (type(x) is Tensor and x.layout is torch.strided
            and not (x.is_quantized or x.is_meta or x.is_nested or x.is_conj()
                     or x.is_neg()) and x.is_contiguous())


def strip(x: Tensor) -> Tensor:
    """A mere Tensor with the same memory. It must not be a wrapper."""
    return pytorch.change_class(x, Tensor) if is_subclass(x) else x.detach()


# ---- layouts ----

def _split_compressed(x: Any) -> list[Any]:
    indices = ([x.crow_indices(), x.col_indices()] if x.layout in _BY_ROWS
               else [x.ccol_indices(), x.row_indices()])
    return [x.layout, *indices, x.values(), list(x.shape)]


def _build_compressed(layout: Any, *fields: Any) -> Any:
    return torch.sparse_compressed_tensor(
        *fields, layout=layout, device=fields[0].device, check_invariants=True)


def _build_coordinates(indices: Tensor, values: Tensor, shape: list[int],
                       is_coalesced: bool) -> Any:
    x = torch.sparse_coo_tensor(indices, values, shape, device=values.device,
                                check_invariants=True)
    return x.coalesce() if is_coalesced else x


def _view_storage(x: Any) -> Tensor:
    storage = x.untyped_storage()
    return torch.empty(0, dtype=torch.uint8, device=x.device).set_(storage)


def _split_quantized(x: Any) -> list[Any]:
    if x.storage_offset() or not x.is_contiguous():
        x = x.clone(memory_format=torch.contiguous_format)
    scheme = ([x.q_scale(), x.q_zero_point()]
              if x.qscheme() == torch.per_tensor_affine
              else [x.q_per_channel_scales(), x.q_per_channel_zero_points(),
                    x.q_per_channel_axis()])
    return [_view_storage(x)[:x.numel() * x.element_size()], list(x.shape),
            x.dtype, *scheme]


def _build_quantized(data: Tensor, shape: list[int], dtype: torch.dtype,
                     *scheme: Any) -> Tensor:
    x = pytorch.make_quantized(shape, scheme, dtype=dtype, device=data.device)
    memory = _view_storage(x)
    memory.copy_(data[:len(memory)])
    return x


def _split_jagged(x: Any) -> list[Any]:
    ragged = next(i for i, n in enumerate(x.shape) if type(n) is not int)
    return [x.values(), x.offsets(), x.lengths(), ragged]


def _build_jagged(values: Tensor, offsets: Tensor, lengths: Tensor | None,
                  ragged: int) -> Any:
    """PyTorch does not check that the rows lie within the values."""
    sizes = offsets.diff() if lengths is None else lengths
    if not all(0 <= first <= first + n <= values.shape[ragged - 1]
               for first, n in zip(offsets.tolist(), sizes.tolist())):
        raise damaged("a nested tensor has rows outside of its values")
    return torch.nested.nested_tensor_from_jagged(values, offsets, lengths,
                                                  ragged)


def _find_constant(name: str) -> Any:
    return {str(x): x for x in vars(torch).values()
            if type(x) in _CONSTANTS}[name]


def _where(test: Any) -> Any:
    return lambda x: isinstance(x, Tensor) and test(x)


_LAYOUTS = {
    "meta": Form(_where(lambda x: x.is_meta),
                 lambda x: [list(x.shape), x.dtype],
                 lambda shape, dtype: torch.empty(shape, dtype=dtype,
                                                  device="meta"),
                 lambda *_: None),
    "coordinates": Form(
        _where(lambda x: x.is_sparse),
        lambda x: [*pytorch.get_entries(x), list(x.shape), x.is_coalesced()],
        _build_coordinates),
    "compressed": Form(_where(lambda x: x.layout in _BY_ROWS + _BY_COLUMNS),
                       _split_compressed, _build_compressed),
    "quantized": Form(_where(lambda x: x.is_quantized), _split_quantized,
                      _build_quantized),
    "jagged": Form(_where(lambda x: x.layout == torch.jagged),
                   _split_jagged, _build_jagged),
    "nested": Form(_where(lambda x: x.is_nested), lambda x: list(x.unbind()),
                   lambda *rows: torch.nested.nested_tensor(list(rows))),
}
FORMS.update(
    _LAYOUTS, size=Form(of_type(torch.Size), list, lambda *x: torch.Size(x)),
    # A script may choose a type by its device, so it keeps its own.
    constant=Form(lambda x: type(x) in _CONSTANTS, lambda x: [str(x)],
                  _find_constant, lambda *_: None))


def list_fields(x: Tensor) -> list[Any]:
    """The tensors and numbers that make up one that is not dense."""
    if is_wrapper(x):
        return [inner.value for inner in list_inner(x)]
    return next((list(form.split(strip(x))) for form in _LAYOUTS.values()
                 if form.fits(x)), [])


# ---- subclasses ----

class Inner(NamedTuple):
    """A tensor or number that a subclass has, such as a scale."""

    path: str  # as in ".quant_state.absmax"
    value: Any
    holder: Any
    key: Any


def list_inner(x: Tensor) -> list[Inner]:
    """Wrappers among them are entered, and not listed."""
    def enter(holder: Any, path: str) -> Iterator[Inner]:
        seen.add(id(holder))
        is_container = isinstance(holder, (dict, list, tuple))
        items = (holder.items() if isinstance(holder, dict)
                 else enumerate(holder) if is_container
                 else classes.read_attributes(holder).items())
        for key, y in items:
            if isinstance(y, Tensor):
                is_listed, is_open = not is_wrapper(y), is_subclass(y)
            else:
                kind: type = type(y)
                is_listed = kind in (int, float) and not is_container
                is_open = (kind in (dict, list, tuple)
                           or classes.is_plain(kind, (type(x),)))
            if is_listed and id(y) not in seen:
                yield Inner(f"{path}.{key}", y, holder, key)
            if is_open and id(y) not in seen:
                yield from enter(y, f"{path}.{key}")

    seen: set[int] = set()
    return list(enter(x, "")) if is_subclass(x) else []


def is_encoded(x: Tensor) -> bool:
    """Whether it is a wrapper that its values would not restore exactly."""
    return is_wrapper(x) and any(
        (y.dtype, y.shape) != (x.dtype, x.shape)
        for y in list_fields(x) if isinstance(y, Tensor))
