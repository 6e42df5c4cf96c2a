# SPDX-License-Identifier: Apache-2.0
"""The loader that ebsp.join returns can be copied and pickled."""
import copy
import pickle

import pytest

torch = pytest.importorskip("torch")

from ebsp._data.torch.loaders import stand_in  # noqa: E402


@pytest.fixture
def joined():
    loader = torch.utils.data.DataLoader([0, 1, 2, 3], 2)
    return stand_in(loader, lambda _: iter(["a share"]))


def test_a_file_gets_the_loader_of_the_script(joined):
    data = pickle.dumps(joined)
    assert b"ebsp" not in data
    assert [x.tolist() for x in pickle.loads(data)] == [[0, 1], [2, 3]]


@pytest.mark.parametrize("duplicate", [copy.copy, copy.deepcopy])
def test_a_copy_stays_joined(joined, duplicate):
    assert list(duplicate(joined)) == ["a share"]
