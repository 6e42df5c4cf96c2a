# SPDX-License-Identifier: Apache-2.0
"""Tensors of any size and type pass a ring of pinned memory."""
from unittest.mock import Mock

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._device.pinned import Ring  # noqa: E402

TYPES = "float64", "float32", "bfloat16", "float8_e4m3fn"
SHAPES = (), (3,), (5, 7), (2, 101), (1,), (3, 2, 33), (17,)


@pytest.mark.parametrize("n_floats", [16, 48])  # vectors have multiples of 16
@pytest.mark.parametrize("name", TYPES)
def test_numbers_come_back(name, n_floats, monkeypatch):
    monkeypatch.setattr(torch, "empty", lambda size, pin_memory, **options:
                        torch.zeros(size, **options))
    ring, dtype = Ring(Mock(), n_floats), getattr(torch, name)
    sources = [torch.randint(1, 9, x).to(dtype) for x in SHAPES]
    hosts = [torch.zeros(x) for x in SHAPES]
    for host, source in zip(hosts, sources):
        ring.download(host, source)
    ring.land(ring.position)
    for host, source in zip(hosts, sources):
        target = torch.zeros_like(source)
        ring.upload(target, host)
        assert target.float().equal(source.float())
