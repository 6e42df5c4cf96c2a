# SPDX-License-Identifier: Apache-2.0
"""The parts of split calls that need no run."""
import collections
import random
from types import SimpleNamespace

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp import _tree  # noqa: E402
from ebsp._group import meetings  # noqa: E402
from ebsp._split import forms, plans, sketches  # noqa: E402


@pytest.mark.parametrize("seed", range(20))
def test_joined_parts_have_the_numbers_and_the_layout_of_the_whole(seed):
    draw = random.Random(seed)
    shape, axis = [draw.randint(2, 4) for _ in range(4)], draw.randrange(4)
    n, each = draw.randint(4, 9), draw.randint(1, 3)
    shape[axis] = n * each
    whole = torch.randn(shape).contiguous(memory_format=draw.choice(
        [torch.contiguous_format, torch.channels_last]))
    middle = draw.randint(2, n - 1)
    parts = {rows: plans.take(whole, (axis, each), rows).clone()
             for rows in (range(middle), range(middle, n))}
    joined = plans.join(parts[range(middle)], (axis, each), parts)
    assert joined.equal(whole) and joined.stride() == whole.stride()


def test_a_mask_as_long_as_the_mini_batch_may_have_no_rows():
    guesses = plans.guess_axes([torch.ones(8, 8, 4), torch.ones(8, 8)])
    assert [(1, 1), None] in guesses


def sketch(tensors):
    return sketches.read(sketches.sketch_inputs(tensors))


@pytest.mark.parametrize("seed", range(20))
def test_a_sketch_tells_rounding_from_other_data(seed):
    torch.manual_seed(seed)
    x = torch.randn(4, random.Random(seed).randint(2, 3000))
    other_row = torch.cat([x[:3], torch.randn_like(x[:1])])
    own = sketch([x])
    assert [sketches.are_close(own, sketch([y])) for y in (
        x * (1 + 1e-6 * torch.randn_like(x)), x.flip(0), x.flip(1), other_row)
    ] == [True, False, False, False]


def test_a_sketch_sees_one_other_token_and_bears_an_infinite_mask():
    ids, mask = torch.randint(50000, (8, 512)), torch.full((9, 9), -torch.inf)
    own = sketch([ids, mask.triu(1)])
    assert sketches.are_close(own, own)
    ids[5, 300] += 1
    assert not sketches.are_close(own, sketch([ids, mask.triu(1)]))


def test_a_form_keeps_the_classes_of_its_containers():
    Pair = collections.namedtuple("Pair", "x name")
    form = forms.Form(collections.OrderedDict(a=[Pair(torch.ones(1), "b")]))
    filled = form.fill([7])
    assert type(filled) is collections.OrderedDict
    assert filled["a"][0].x == 7 and filled["a"][0].name == "b"
    assert torch.is_tensor(form.value["a"][0].x)


def test_an_object_is_computed_only_when_it_is_used():
    made = [SimpleNamespace(x=2)]
    lazy = forms.put_off(SimpleNamespace(x=1), made.pop)
    assert isinstance(lazy, SimpleNamespace) and not hasattr(lazy, "y")
    assert made and lazy.x == lazy.x == 2 and not made


@pytest.mark.parametrize("own_size, other_size", [
    (0, 0), (8, 8), (9, 0), (3, 20), (24, 17)])
def test_a_large_note_travels_in_pieces(monkeypatch, own_size, other_size):
    def call(note):
        piece = other[:8]
        del other[:8]
        assert len(_tree.join(note)) <= 9
        return {0: memoryview(_tree.join(note)),
                1: memoryview(bytes([bool(other)]) + piece)}

    monkeypatch.setattr(meetings, "_MOST_BYTES", 8)
    notes = {0: bytes(range(own_size)), 1: bytes(range(50, 50 + other_size))}
    other = bytearray(notes[1])
    found = meetings.exchange_in_pieces(call, [_tree.Part.of(notes[0])])
    assert {rank: bytes(x) for rank, x in found.items()} == notes
