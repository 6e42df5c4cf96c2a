# SPDX-License-Identifier: Apache-2.0
"""Nested values as a safetensors file."""
import ctypes
import math
from collections import Counter, OrderedDict, defaultdict, deque

import numpy as np
import pytest

from ebsp import Error
from ebsp import _tree as tree


def write(value):
    return b"".join(ctypes.string_at(part.address, part.size)
                    for part in tree.pack(value))


def copy(value):
    return tree.unpack(memoryview(write(value)))


def draw(rng, depth=3):
    if depth == 0 or rng.random() < 0.3:
        array = np.arange(6).astype(rng.choice(["f2", "f8", "u1", "?", "c8"]))
        return rng.choice([
            None, True, rng.getrandbits(80), rng.random(), math.nan, -math.inf,
            "é\0", b"\xff", {3}, Counter("aab"), array.reshape(2, 3).T,
            array[:0]])
    items = [draw(rng, depth - 1) for _ in range(rng.randint(0, 3))]
    kind = rng.choice([list, tuple, deque, dict, OrderedDict])
    return kind(zip(["array", 1, (2, 3)], items) if issubclass(kind, dict)
                else items)


def test_values_come_back_with_their_classes(trials):
    for value in map(draw, trials):
        assert repr(copy(value)) == repr(value)


def test_the_format_is_that_of_stored_runs():
    header = (rb'{"__metadata__":{"ebsp_state":"{\"tuple\":[1,{\"array\":'
              rb'[\"numpy\",\"int16\",[1],\"0\"]}]}"},"0":{"dtype":"I16",'
              rb'"shape":[1],"data_offsets":[0,2]}}      ')
    assert write((1, np.array([258], "<i2"))) == (
        len(header).to_bytes(8, "little") + header + b"\2\1")


def test_a_file_that_is_cut_short_is_refused(trials):
    file = write({"a": np.arange(4.0)})
    for rng in trials:
        with pytest.raises(Error, match="damaged"):
            tree.unpack(memoryview(file[:rng.randrange(len(file))]))


def test_what_cannot_be_stored_is_taken_from_the_own_value():
    stored = copy({"f": [len, 1], "g": {"n": np.int32(2)}})
    assert stored["f"][0] is tree.LEFT_OUT
    filled = tree.fill_in(stored, {"f": [max, 0], "g": defaultdict(list)})
    assert filled == {"f": [max, 1], "g": {"n": 2}}
    assert filled["g"].default_factory is list


def test_arrays_are_read_only_when_the_file_is_written():
    array = np.zeros((2, 3))
    parts = tree.pack([array, array.T])
    array[0] = 1, 2, 3
    file = ctypes.create_string_buffer(sum(part.size for part in parts))
    assert sum(tree.write_each(parts, ctypes.addressof(file))) == len(file)
    assert file.raw == write([array, array.T.copy()])


def test_borrowed_arrays_lie_in_the_file_and_their_copies_do_not():
    file = bytearray(write({"a": [np.zeros(1, "u1")]}))
    borrowed = tree.unpack(memoryview(file).toreadonly(), borrows=True)
    trees = borrowed, tree.copy(borrowed), tree.unpack(memoryview(file))
    file[-1] = 7
    assert [x["a"][0][0] for x in trees] == [7, 0, 0]
