# SPDX-License-Identifier: Apache-2.0
"""What src/nn/pytorch/describe.c tells of a network and its device."""
from __future__ import annotations

import json
from typing import NamedTuple


class Entry(NamedTuple):
    name: str
    shape: list[int]
    offset: int  # in the vector of all tensors
    is_statistic: bool  # of batch normalization
    is_frozen: bool

    @property
    def is_trained(self) -> bool:
        return not (self.is_statistic or self.is_frozen)


class Description(NamedTuple):
    code: str  # defines forward(self, t, x0)
    tensors: list[Entry]
    piece_ends: list[int]
    input: list[int]  # the shape of a sample
    reads_tokens: bool
    n_outputs: int
    is_mse: bool
    label_smoothing: float
    device: str
    has_bfloat16: bool
    threads: int
    warm_up: int  # samples


def read_description(text: bytes) -> Description:
    fields = json.loads(text)
    fields["tensors"] = [Entry(**x) for x in fields["tensors"]]
    return Description(**fields)
