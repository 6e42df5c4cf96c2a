# SPDX-License-Identifier: Apache-2.0
"""Looks at some samples of a loader, without an effect on the script."""
from __future__ import annotations

import contextlib
import fcntl
import os
import stat
import warnings
from functools import partial
from typing import Any, Callable

import torch
from torch.utils.data import DataLoader, Subset, TensorDataset

from ..._patch.pytorch import on_device
from ..._sketches import UNKNOWN, Field, flatten, split, spread, sum_up
from .generators import TorchGenerators

_PROBES = 16  # samples that have to be loaded
_PROBES_IN_MEMORY = 64
_TIMEOUT_S = 30  # for a sample
_FILES = stat.S_IFREG, stat.S_IFDIR, stat.S_IFBLK
_REOPENING_FLAGS = os.O_ACCMODE | os.O_APPEND | os.O_DIRECT


def sketch_samples(loader: Any) -> tuple[float, ...]:
    """The value for `sketch` of struct ebsp_start. A field that changes from
    one reading to the next is augmented at random, and stays unknown."""
    dataset = loader.dataset
    try:
        if _is_in_memory(dataset):
            probes = spread(len(dataset), _PROBES_IN_MEMORY)
            return flatten(sum_up(split(dataset[i]) for i in probes))
        probes = spread(len(dataset), _PROBES)
        twice = _load(loader, probes + probes)
    except Exception:  # it has other keys, or the loop will meet the error
        return ()
    first, second = sum_up(twice[:len(probes)]), sum_up(twice[len(probes):])
    return flatten(a if a == b else UNKNOWN for a, b in zip(first, second))


def _is_in_memory(dataset: Any) -> bool:
    """Does indexing it run no code of the script?"""
    while type(dataset) is Subset:
        dataset = dataset.dataset
    return type(dataset) in (TensorDataset, list, tuple)


def _load(loader: Any, probes: list[int]) -> list[list[Field]]:
    """Another process reads the samples. A data set may have a generator or a
    cache of its own, or open a file at its first use, which the processes of
    its loader must not inherit."""
    if loader.num_workers:
        prepare = loader.worker_init_fn
        context = loader.multiprocessing_context
    else:  # the script does not expect a fork
        prepare, context = partial(_hang_up, _list_connections()), "fork"
    return _read(loader.dataset, probes, split, prepare, context,
                 loader.timeout)


def call_in_fork(function: Callable[[], Any]) -> Any:
    """Returns its result. Whatever else it changes in memory is dropped."""
    return _read([0], [0], lambda _: function(),
                 partial(_hang_up, _list_connections()), "fork")[0]


def _read(dataset: Any, keys: list[int], convert: Callable[[Any], Any],
          prepare: Callable[[int], None] | None, context: Any,
          timeout: float = 0) -> list[Any]:
    """Only the other process is seeded, because the script's threads may draw
    random numbers meanwhile. After a fork it cannot use a GPU."""
    with on_device(torch.device("cpu")), warnings.catch_warnings():
        warnings.simplefilter("ignore")  # about a fork beside threads
        results = iter(DataLoader(
            dataset, None, sampler=keys, num_workers=1, collate_fn=convert,
            timeout=timeout or _TIMEOUT_S,
            generator=torch.Generator().manual_seed(0),
            worker_init_fn=partial(_begin, prepare),
            multiprocessing_context=context))
    return list(results)


def _begin(prepare: Callable[[int], None] | None, number: int) -> None:
    _reopen_files()
    if prepare:
        prepare(number)
    TorchGenerators(devices=()).seed_each(0)


def _list_descriptors() -> list[int]:
    return [int(name) for name in os.listdir("/proc/self/fd")]


def _list_connections() -> set[tuple[int, int]]:
    """The descriptor and the inode of each socket and pipe, apart from the
    standard streams."""
    found = set()
    for fd in _list_descriptors():
        with contextlib.suppress(OSError):  # that of the listing is closed
            status = os.fstat(fd)
            if fd > 2 and (stat.S_ISSOCK(status.st_mode)
                           or stat.S_ISFIFO(status.st_mode)):
                found.add((fd, status.st_ino))
    return found


def _hang_up(connections: set[tuple[int, int]], number: int) -> None:
    """Keeps the forked process off the script's connections, such as one to a
    database. The script could not go on with one that another has used."""
    with open(os.devnull, "r+b") as nothing:
        for fd, _ in connections & _list_connections():
            os.dup2(nothing.fileno(), fd)


def _reopen_files() -> None:
    """A forked process shares the offsets of open files with the script, whose
    threads may be using them. This gives it offsets of its own."""
    for fd in _list_descriptors():
        with contextlib.suppress(OSError):  # a pipe or a socket has none
            offset = os.lseek(fd, 0, os.SEEK_CUR)
            flags = fcntl.fcntl(fd, fcntl.F_GETFL) & _REOPENING_FLAGS
            is_log = flags & os.O_ACCMODE == os.O_WRONLY or fd in (1, 2)
            if not is_log and stat.S_IFMT(os.fstat(fd).st_mode) in _FILES:
                _reopen(fd, flags)
                os.lseek(fd, offset, os.SEEK_SET)


def _reopen(fd: int, flags: int) -> None:
    try:
        own = os.open(f"/proc/self/fd/{fd}", flags)
    except OSError:  # it is better to fail than to move the script's offset
        own = os.open(os.devnull, os.O_PATH)
    os.dup2(own, fd, os.get_inheritable(fd))
    os.close(own)
