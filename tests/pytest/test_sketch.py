# SPDX-License-Identifier: Apache-2.0
"""What workers compare of their samples."""
import multiprocessing
import random
import socket
import threading

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from torch.utils.data import DataLoader, TensorDataset  # noqa: E402

from ebsp._data.torch.sketch import call_in_fork, sketch_samples  # noqa: E402

X = torch.randn(500, 3, 8, generator=torch.Generator().manual_seed(0))
Y = torch.arange(500) % 2


def differ(*datasets):
    """The rule of the coordinator."""
    first, second = (sketch_samples(DataLoader(x)) for x in datasets)
    assert any(first) and any(second)
    return any(a and b and abs(a - b) > 0.01 for a, b in zip(first, second))


class Augmented:
    """Has a generator of its own, and uses those of the process, too."""

    def __init__(self, labels, seed=None):
        self.labels, self.own = labels, random.Random(seed)

    def __len__(self):
        return len(X)

    def __getitem__(self, i):
        noise = self.own.random() + random.random() + torch.rand(())
        return {"image": X[i] + noise, "label": int(self.labels[i])}


class Lines:
    """Reads a file that is open already, through the buffer of Python."""

    def __init__(self, file):
        self.file = file

    def __len__(self):
        return 5000

    def __getitem__(self, i):
        self.file.seek(8 * i)
        return int(self.file.read(8))


@pytest.mark.parametrize("x, y", [(X, 1 - Y), (-X, Y), (255 * X, Y),
                                  (X.flip(0), Y), (X, Y.roll(1))])
def test_other_samples_or_labels_differ(x, y):
    assert differ(TensorDataset(X, Y), TensorDataset(x, y))


def test_floats_as_labels_differ_but_not_by_rounding():
    data = TensorDataset(X, X.sum((1, 2)))
    assert differ(data, TensorDataset(X, -X.sum((1, 2))))
    assert not differ(data, TensorDataset(X.half(), X.double().sum((1, 2))))


def test_augmentation_does_not_differ_but_its_labels_do():
    assert not differ(Augmented(Y), Augmented(Y))
    assert differ(Augmented(Y), Augmented(1 - Y))


def test_looking_draws_no_random_number_of_the_script():
    data = Augmented(Y, seed=1)

    def get_states():
        return (data.own.getstate(), random.getstate(),
                torch.get_rng_state().tolist())

    before = get_states()
    assert any(sketch_samples(DataLoader(data)))
    assert get_states() == before


@pytest.mark.parametrize("mode", ["rb", "r+b", "a+b"])
def test_looking_moves_no_open_file(tmp_path, mode):
    (tmp_path / "lines").write_text("".join(f"{i:7}\n" for i in range(5000)))
    with open(tmp_path / "lines", mode) as file:
        data = Lines(file)
        assert data[0] == 0
        offset = file.raw.tell()
        assert any(sketch_samples(DataLoader(data)))
        assert file.raw.tell() == offset
        assert [data[i] for i in range(5000)] == list(range(5000))


def beside_a_fork(function):
    """Returns what a thread has got from it while a forked trial was at work.
    """
    context, found = multiprocessing.get_context("fork"), []
    has_begun, is_done = context.Event(), context.Event()

    def work():
        has_begun.wait(60)
        found.append(function())
        is_done.set()

    thread = threading.Thread(target=work)
    thread.start()
    assert call_in_fork(lambda: has_begun.set() or is_done.wait(60))
    thread.join()
    return found[0]


def test_a_thread_reads_no_byte_twice(tmp_path):
    (tmp_path / "model").write_text("abcdef")
    with open(tmp_path / "model", "rb", buffering=0) as file:
        assert beside_a_fork(lambda: file.read(2)) + file.read() == b"abcdef"


def test_a_thread_draws_the_random_numbers_of_the_script():
    random.seed(5)
    expected = random.random(), random.random()
    random.seed(5)
    assert (beside_a_fork(random.random), random.random()) == expected


def test_looking_uses_no_connection_of_the_script():
    class Remote(Augmented):
        def __getitem__(self, i):
            return client.send(b"?")

    client, server = socket.socketpair()
    with client, server:
        sketch_samples(DataLoader(Remote(Y)))
        client.send(b"!")
        assert server.recv(1) == b"!"
