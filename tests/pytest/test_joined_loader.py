# SPDX-License-Identifier: Apache-2.0
"""The loader that ebsp.join returns can be copied and pickled."""
import copy
import pickle

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._data.torch.loaders import substitute  # noqa: E402
from ebsp._patch import accelerate  # noqa: E402

SAMPLES = [0, 1, 2, 3]


def join(loader):
    return substitute(loader, lambda _: iter(["a share"]))


def join_plain():
    return join(torch.utils.data.DataLoader(SAMPLES, 2))


def join_stream():
    return join(torch.tensor(SAMPLES).split(2))


def join_prepared():
    loader = pytest.importorskip(
        "accelerate.data_loader", reason="needs: the newest PyTorch"
    ).DataLoaderShard(SAMPLES, batch_size=2)
    return accelerate.rewrap(loader, join(accelerate.unwrap(loader)), None)


@pytest.fixture(params=[join_plain, join_stream, join_prepared])
def joined(request):
    return request.param()


def test_a_file_gets_the_loader_of_the_script(joined):
    data = pickle.dumps(joined)
    assert b"ebsp" not in data
    assert [x.tolist() for x in pickle.loads(data)] == [[0, 1], [2, 3]]


@pytest.mark.parametrize("duplicate", [copy.copy, copy.deepcopy])
def test_a_copy_stays_joined(joined, duplicate):
    assert list(duplicate(joined)) == ["a share"]


def test_a_deep_copy_has_a_sampler_of_its_own():
    joined = join_plain()
    copy.deepcopy(joined).batch_sampler.batch_size = 4
    assert joined.batch_sampler.batch_size == 2
