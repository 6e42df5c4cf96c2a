# SPDX-License-Identifier: Apache-2.0
"""Nested containers of numbers, text and arrays, as a safetensors file.

The structure is JSON in the file's metadata, and each array is a tensor.
Reading it runs no code. An object of any other class is left out, unless
ebsp._state.values has taken it apart.
"""
from __future__ import annotations

import ctypes
import json
import math
import sys
import weakref
from collections import Counter, OrderedDict, defaultdict, deque
from typing import (Any, Callable, Iterable, Iterator, Mapping, NamedTuple,
                    Sequence)

from . import _progress
from ._error import Error


class Part:
    """Bytes of a file. They lie at an address while `owner` lives, or else
    `copy_to` brings them, as from a device."""

    def __init__(self, address: int, size: int, owner: object,
                 copy_to: Callable[[int], None] | None = None) -> None:
        self._address, self.size, self._owner = address, size, owner
        self._copy_to = copy_to

    @staticmethod
    def of(data: bytes) -> Part:
        address = ctypes.cast(ctypes.c_char_p(data), ctypes.c_void_p).value
        return Part(address or 0, len(data), data)

    @property
    def address(self) -> int:
        """Bytes that are not in main memory in one piece are copied there."""
        if self._copy_to:
            self._owner = buffer = ctypes.create_string_buffer(self.size)
            self.write(ctypes.addressof(buffer))
            self._address, self._copy_to = ctypes.addressof(buffer), None
        return self._address

    def write(self, address: int) -> None:
        if self.size and self._copy_to:
            self._copy_to(address)
        elif self.size:
            ctypes.memmove(address, self._address, self.size)

    def read(self) -> bytes:
        return ctypes.string_at(self.address, self.size)


class ArrayKind(NamedTuple):
    """How the arrays of a library are stored."""

    has: Callable[[Any], bool]
    # Gives the name of the type, the shape and the bytes, if it can.
    save: Callable[[Any], tuple[str, Sequence[int], Part] | None]
    borrow: Callable[[str, Sequence[int], memoryview], Any]
    copy: Callable[[Any], Any]


class Tagged:
    """A value that has been taken apart. Its fields share the arrays that are
    stored already. Where a tree has it again, a weak reference is read."""

    def __init__(self, tag: str, fields: list[Any]) -> None:
        self.tag, self.fields = tag, fields


class _LeftOut:
    """Stands for an object that cannot be stored, such as a function."""


LEFT_OUT = _LeftOut()

_KEY = "ebsp_state"
_TYPES = {"float64": "F64", "float32": "F32", "float16": "F16",
          "bfloat16": "BF16", "int64": "I64", "int32": "I32", "int16": "I16",
          "int8": "I8", "uint64": "U64", "uint32": "U32", "uint16": "U16",
          "bool": "BOOL"}
_SEQUENCES: dict[str, Any] = {"tuple": tuple, "set": set, "deque": deque}
_MAPPINGS: dict[str, Any] = {"counter": Counter, "ordered": OrderedDict,
                             "dict": dict}
_PLAIN = (type(None), bool, int, str)
_write_json = json.JSONEncoder(separators=(",", ":"),
                               check_circular=False).encode


def _is_of_numpy(x: Any) -> bool:
    numpy = sys.modules.get("numpy")
    return bool(numpy and isinstance(x, numpy.ndarray))


def _save_numpy(x: Any) -> tuple[str, Sequence[int], Part] | None:
    def copy_to(address: int) -> None:
        place = (ctypes.c_char * x.nbytes).from_address(address)
        _borrow_numpy(x.dtype, x.shape, memoryview(place))[...] = x

    if x.dtype.hasobject:
        return None
    name = x.dtype.name if x.dtype.kind in "biuf" else x.dtype.str
    return name, x.shape, Part(x.ctypes.data, x.nbytes, x,
                               None if x.flags.c_contiguous else copy_to)


def _borrow_numpy(name: str, shape: Sequence[int], data: memoryview) -> Any:
    import numpy
    return numpy.frombuffer(data, name).reshape(shape)


# ebsp.torch adds its tensors.
ARRAY_KINDS = {"numpy": ArrayKind(_is_of_numpy, _save_numpy, _borrow_numpy,
                                  lambda x: x.copy())}


def find_array_kind(x: Any) -> ArrayKind | None:
    for kind in ARRAY_KINDS.values():
        if kind.has(x):
            return kind
    return None


def find_container(x: Any) -> Any:
    """The class with which a container is read again; None for others."""
    if type(x) in (dict, list, tuple):
        return type(x)
    for kind in (list, *_SEQUENCES.values(), *_MAPPINGS.values()):
        if isinstance(x, Mapping if kind is dict else kind):
            return kind
    return None


class _Writer:
    """A value is plain JSON, or an object whose only key is its class."""

    def __init__(self) -> None:
        self.header: dict[str, Any] = {}
        self.parts: list[Part] = []
        self._size = 0
        self._tagged: dict[Tagged, int] = {}
        self._arrays: dict[int, tuple[Any, Any]] = {}  # by id, with the JSON

    def encode(self, x: Any) -> Any:
        if type(x) in _PLAIN:
            return x
        if isinstance(x, float):
            return float(x) if math.isfinite(x) else {"float": str(float(x))}
        if isinstance(x, list):
            return [v if type(v) is int else self.encode(v) for v in x]
        if type(x) is dict:
            return {"dict": [[self.encode(key), self.encode(value)]
                             for key, value in x.items()]}
        for library, arrays in ARRAY_KINDS.items():
            if arrays.has(x):
                self._arrays[id(x)] = x, self._encode_array(x, library)
                return self._arrays[id(x)][1]
        if isinstance(x, bytes):
            return {"bytes": x.hex()}
        for name, kind in _SEQUENCES.items():
            if isinstance(x, kind):
                return {name: self.encode(list(x))}
        for name, kind in _MAPPINGS.items():
            if isinstance(x, Mapping if kind is dict else kind):
                return {name: self.encode([list(item) for item in x.items()])}
        if isinstance(x, Tagged):
            return self._encode_tagged(x)
        if getattr(x, "shape", None) == () and hasattr(x, "item"):
            return self.encode(x.item())  # a scalar of NumPy
        return {"left out": type(x).__name__}

    def _encode_tagged(self, x: Tagged) -> Any:
        if x in self._tagged:
            return {"again": self._tagged[x]}
        self._tagged[x] = len(self._tagged)
        return {"tagged": [x.tag, [
            self._arrays[id(y)][1] if id(y) in self._arrays else self.encode(y)
            for y in x.fields]]}

    def _encode_array(self, x: Any, library: str) -> Any:
        if not (saved := ARRAY_KINDS[library].save(x)):
            return {"left out": type(x).__name__}
        name, shape, part = saved
        return {"array": [library, name, list(shape),
                          self._add(name, shape, part)]}

    def _add(self, name: str, shape: Sequence[int], part: Part) -> str:
        _progress.count()
        key = str(len(self.parts))
        self.header[key] = {
            "dtype": _TYPES.get(name, "U8"),
            "shape": list(shape) if name in _TYPES else [part.size],
            "data_offsets": [self._size, self._size + part.size]}
        self.parts.append(part)
        self._size += part.size
        return key


def _take_apart(tree: Any) -> tuple[bytes, list[Part]]:
    """The head of the file, and its arrays."""
    writer = _Writer()
    text = _write_json(writer.encode(tree))
    header = _write_json({"__metadata__": {_KEY: text},
                          **writer.header}).encode()
    header += b" " * (-len(header) % 8)
    return len(header).to_bytes(8, "little") + header, writer.parts


def pack(tree: Any) -> list[Part]:
    """The parts of the file. They refer to the arrays, so nothing is copied
    yet, and no device is used."""
    head, arrays = _take_apart(tree)
    return [Part.of(head), *arrays]


def to_bytes(tree: Any) -> bytes:
    """The file in one piece."""
    head, arrays = _take_apart(tree)
    return head + join(arrays)


def join(parts: Iterable[Part]) -> bytes:
    """A copy of the parts in one piece."""
    return b"".join(part.read() for part in parts)


def write_each(parts: Iterable[Part], address: int) -> Iterator[int]:
    """Copies each part from where it is straight to its place in the file, and
    then yields its size."""
    for part in parts:
        part.write(address)
        address += part.size
        yield part.size


class _Reader:
    def __init__(self, file: memoryview, borrows: bool) -> None:
        end = 8 + int.from_bytes(file[:8], "little")
        self.header = json.loads(bytes(file[8:end]))
        _progress.expect(len(self.header) - 1)
        self._data, self._borrows = file[end:], borrows
        self._arrays: dict[str, Any] = {}
        self._tagged: list[Tagged] = []

    def decode(self, x: Any) -> Any:
        if isinstance(x, list):
            return [v if type(v) is int else self.decode(v) for v in x]
        if not isinstance(x, dict):
            return x
        (name, value), = x.items()
        if name == "array":
            return self._read_array(*value)
        if name == "tagged":
            self._tagged.append(new := Tagged(value[0], []))
            new.fields += self.decode(value[1])
            return new
        if name == "again":
            # A cycle would keep the file alive until the garbage is collected.
            return weakref.ref(self._tagged[value])
        if name in _SEQUENCES:
            return _SEQUENCES[name](self.decode(value))
        if name in _MAPPINGS:
            return _MAPPINGS[name](dict(self.decode(value)))
        if name == "float":
            return float(value)
        return bytes.fromhex(value) if name == "bytes" else LEFT_OUT

    def _read_array(self, library: str, name: str, shape: list[int],
                    key: str) -> Any:
        if key not in self._arrays:
            _progress.count()
            kind = ARRAY_KINDS[library]
            first, last = self.header[key]["data_offsets"]
            array = kind.borrow(name, shape, self._data[first:last])
            self._arrays[key] = array if self._borrows else kind.copy(array)
        return self._arrays[key]


def unpack(file: memoryview, borrows: bool = False) -> Any:
    """The tree, with arrays in memory of their own. With `borrows` they lie in
    the file and keep it alive; then nothing may write to them."""
    try:
        reader = _Reader(file, borrows)
        return reader.decode(json.loads(reader.header["__metadata__"][_KEY]))
    except (ArithmeticError, AttributeError, LookupError, RuntimeError,
            TypeError, ValueError) as reason:
        raise damaged(repr(reason)) from None


def damaged(reason: str) -> Error:
    return Error("the state of the run is damaged, or is that of another kind "
                 f"of program: {reason}")


def copy(tree: Any) -> Any:
    """A tree that shares no container and no array with the given one,
    except in tagged values, which _state/values.py copies as it loads them.
    """
    if isinstance(tree, dict):
        return type(tree)({key: copy(x) for key, x in tree.items()})
    if isinstance(tree, (list, tuple, set, deque)):
        return type(tree)(map(copy, tree))
    kind = find_array_kind(tree)
    return kind.copy(tree) if kind else tree


def fill_in(stored: Any, own: Any) -> Any:
    """`stored`, with what `own` has in the places that were left out."""
    if stored is LEFT_OUT or stored is own:
        return own
    if isinstance(stored, dict) and isinstance(own, Mapping):
        for key in stored:
            stored[key] = fill_in(stored[key], own.get(key))
        if isinstance(own, defaultdict):
            return defaultdict(own.default_factory, stored)
    elif (type(stored) in (list, tuple) and type(own) is type(stored)
          and len(own) == len(stored)):
        return type(stored)(map(fill_in, stored, own))
    return stored
