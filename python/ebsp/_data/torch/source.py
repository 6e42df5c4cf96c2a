# SPDX-License-Identifier: Apache-2.0
"""The two halves of a DataLoader with numbered samples: its sampler draws
lists of numbers, and the rest loads them. ebsp cuts the lists in between."""
from __future__ import annotations

import itertools
import multiprocessing
from functools import partial
from typing import Any, Callable, Iterable, Iterator, Sized

import torch
from torch.utils.data import (BatchSampler, DataLoader, RandomSampler,
                              SequentialSampler, Subset, default_collate)

from ... import _abi
from ..._digest import digest
from ..._error import Error
from ..._generators import are_equal
from ..._objects import has_state
from ..._patch import pytorch
from ..._sketches import spread
from ..._state.torch.table import fingerprint
from ..collation import Collation
from .gate import Gate
from .generators import TorchGenerators
from .loaders import clone, find_generators, view
from .survey import PROBES, STACKED, Experiment, Surveyor, survey

_OWN_PREFETCH = 4  # mini-batches by which a subclass may read further ahead


def _is_plain(loader: Any) -> bool:
    return type(loader).__iter__ is DataLoader.__iter__


def count_ahead(loader: Any) -> int:
    """The most lists that a loader has read and not yet given as mini-batches.
    """
    n_sent: int = loader.num_workers * (loader.prefetch_factor or 0)
    return n_sent + (0 if _is_plain(loader) else _OWN_PREFETCH)


def _start_process(own: Callable[[int], None] | None, number: int) -> None:
    if (script := multiprocessing.parent_process()) and script.pid:
        _abi.load_library().ebsp_shield_helper_of(script.pid)
        pytorch.follow_process(script)
    if own:
        own(number)


def clone_shielded(loader: Any, **changes: object) -> Any:
    """Its processes outlive a shutdown until the last checkpoint is taken. A
    loader with `state_dict` is not copied, because the script may ask it for
    its place or give it one. Properties hide its own options then."""
    changes["worker_init_fn"] = partial(_start_process, loader.worker_init_fn)
    if not has_state(loader):
        return clone(loader, None, **changes)
    return view(loader, **{name: _make_constant(x)
                           for name, x in changes.items()})


def _make_constant(value: object) -> property:
    return property(lambda _: value)


def _draw_seed(loader: Any) -> torch.Generator:
    """Draws what an iterator of the loader draws for its processes. Returns a
    generator from which one can draw the same."""
    copy = _copy_generator(loader)
    torch.empty((), dtype=torch.int64).random_(generator=loader.generator)
    return copy


def _copy_generator(loader: Any) -> torch.Generator:
    """Without one of its own a loader uses that of the default device."""
    generator = loader.generator or TorchGenerators().objects[-1]
    return torch.Generator(generator.device).set_state(generator.get_state())


def _begin(loader: Any) -> Iterator[Any]:
    """An iterator draws its seed on the default device, which refuses the
    generator of another one."""
    with pytorch.on_device(loader.generator and loader.generator.device):
        batches: Iterator[Any] = iter(loader)
    return batches


def _wait_at(gate: Gate, batches: Iterator[Any]) -> Iterator[Any]:
    while True:
        with gate.waiting(1):
            found = list(itertools.islice(batches, 1))
        if not found:
            return
        yield found.pop()


class Lists:
    """Takes the place of a batch sampler. It has that sampler's length and
    attributes, which a subclass of DataLoader may read."""

    def __init__(self, sampler: Any, lists: Iterable[Any],
                 gate: Gate | None) -> None:
        self._sampler, self._lists, self._gate = sampler, lists, gate
        self.is_read = False

    def __iter__(self) -> Iterator[Any]:
        self.is_read = True
        lists = self._lists
        return self._gate.guard(lists) if self._gate else iter(lists)

    def __len__(self) -> int:
        return len(self._sampler)

    def __getattr__(self, name: str) -> Any:
        if not vars(self):  # a copy that is not filled yet
            raise AttributeError(name)
        return getattr(self._sampler, name)


class Source:
    """Some subclasses, such as those of ultralytics and timm, keep one
    iterator over an endless sampler, and end an epoch after `len(self)`
    mini-batches. Their iterator is begun anew in each epoch here, because it
    would load ahead by shares that the run has not decided on."""

    def __init__(self, loader: Any) -> None:
        self._loader = loader
        self._fed = clone_shielded(loader, in_order=True)
        self._is_plain = _is_plain(loader)
        self._gate = None if self._is_plain else Gate(count_ahead(loader))
        self._endless: Iterator[Any] | None = None
        self._is_unread = False  # the iteration that has begun last
        self._seed: torch.Generator | None = None  # see draw_unread
        self._n_restarts = 0
        self._aside: Any = None  # see load_aside
        self._wanted: list[Any] = []  # the one list that it reads
        probe = _Probe(loader)
        self.survey = Surveyor(probe.collator, probe.survey)

    def begin(self) -> None:
        """The script calls iter(). Alone that draws seeds at once, and here
        only with the first mini-batch. So the seeds of an iteration that was
        never read are drawn now, or all later epochs had another order."""
        if self._is_unread:
            self.draw_unread()
        self._is_unread = True

    def draw_unread(self) -> None:
        """Persistent processes get a seed only in their first iteration."""
        loader = self._loader
        if not self._is_plain:
            return
        if not loader.persistent_workers:
            _draw_seed(loader)
        elif self._seed is None and not pytorch.has_processes(self._fed):
            self._seed = _draw_seed(loader)
        if loader.num_workers:  # which ask for their first lists
            next(iter(loader.batch_sampler), None)

    def sample(self) -> Iterable[Any]:
        """The lists of an epoch."""
        sampler: Iterable[Any] = self._loader.batch_sampler
        if (isinstance(sampler, Sized) or self._is_plain
                or type(self._loader).__len__ is DataLoader.__len__):
            return sampler
        length = len(self._loader)
        repeated: Iterable[Any] = getattr(sampler, "sampler", sampler)
        if (isinstance(repeated, Sized) and len(repeated) == length
                and not hasattr(sampler, "batch_size")):
            return repeated
        if self._endless is None or not pytorch.list_iterators(self._fed):
            self._endless = iter(sampler)
        return itertools.islice(self._endless, length)

    def load(self, lists: Iterable[Any]) -> Iterator[Any]:
        self._is_unread = False
        if not self._loader.persistent_workers:
            self._aside = None
        if not (gate := self._gate):
            return self._read(self._fed, lists)
        gate.begin()
        with gate.waiting(0):
            return _wait_at(gate, self._read(self._fed, lists, gate))

    def load_one(self, rows: list[Any]) -> Any:
        single = clone(self._loader, persistent_workers=False,
                       num_workers=min(self._loader.num_workers, 1))
        return next(self._read(single, [rows]))

    def load_aside(self, rows: list[Any]) -> Any:
        """Unlike `load_one` it keeps its process, as long as the loader does.
        """
        if not (self._is_plain and self._loader.num_workers):
            return self.load_one(rows)
        if self._aside is None:
            self._aside = clone_shielded(self._loader, num_workers=1,
                                         persistent_workers=True)
        self._wanted[:] = [rows]
        return next(self._read(self._aside, self._wanted))

    def _read(self, fed: Any, lists: Iterable[Any],
              gate: Gate | None = None) -> Iterator[Any]:
        given = Lists(self._loader.batch_sampler, lists, gate)
        vars(fed).update(batch_sampler=given,
                         generator=self._seed or self._loader.generator)
        for name in pytorch.list_iterators(fed):
            vars(fed)[name] = self._restart(fed)
        # Persistent processes keep the sampler that they have begun with.
        if self._is_plain or pytorch.has_processes(fed):
            return _begin(fed)
        batches = _begin(fed)
        # A subclass may begin only with its first mini-batch, for which ebsp
        # has drawn the order already. Alone the seed comes before that.
        if not given.is_read:
            vars(fed)["generator"] = _draw_seed(self._loader)
        return self._check(batches, given)

    def _restart(self, fed: Any) -> Iterator[Any]:
        """The script alone draws no seed for new processes here."""
        self._n_restarts += 1
        seed = digest([fingerprint(torch.get_rng_state()), self._n_restarts])
        generator = _copy_generator(self._loader).manual_seed(seed >> 1)
        return _begin(clone(fed, DataLoader, persistent_workers=False,
                            generator=generator))

    def _check(self, batches: Iterator[Any], given: Lists) -> Iterator[Any]:
        for batch in batches:
            if not given.is_read:
                raise Error(
                    f"{type(self._loader).__name__} does not ask its "
                    "batch_sampler for the samples, so ebsp cannot give it a "
                    "share: join it inside an iterable that is no DataLoader, "
                    "whose mini-batches are cut along their first axis")
            yield batch


class _Blank:
    """Has the attributes of a data set, and loads nothing."""

    __getitems__ = None

    def __init__(self, dataset: Any) -> None:
        self._dataset = dataset

    def __getitem__(self, key: Any) -> None:
        return None

    def __len__(self) -> int:
        return len(self._dataset)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._dataset, name)


class _Probe:
    """Surveys all that sees several samples at once: the collate function, a
    subclass of the loader, and a data set's __getitems__."""

    def __init__(self, loader: Any) -> None:
        self._loader, usual = loader, vars(DataLoader(Subset(loader, [])))
        self.collator = [loader.collate_fn, *(
            x for name, x in vars(loader).items() if name not in usual)]
        dataset = loader.dataset
        while type(dataset) is Subset:
            dataset = dataset.dataset
        self._fetches_lists = bool(getattr(dataset, "__getitems__", None))

    def survey(self) -> Collation:
        if (_is_plain(self._loader) and not self._fetches_lists
                and self._loader.collate_fn is default_collate):
            return STACKED
        return survey(self._prepare_in_fork,
                      partial(self._prepare, self._loader.num_workers))

    def _prepare_in_fork(self) -> Experiment:
        if self._loader.num_workers and self._loader.worker_init_fn:
            self._loader.worker_init_fn(0)
        return self._prepare(0)

    def _prepare(self, n_processes: int) -> Experiment:
        keys = self._choose_keys()
        fetch = partial(self._load, DataLoader, n_processes, collate_fn=_keep)
        if self._fetches_lists:
            return Experiment(self.collator, self._collate, keys, fetch)
        before = TorchGenerators().save()
        samples = fetch(keys)
        is_still = are_equal(before, TorchGenerators().save())
        return Experiment(self.collator, self._collate, samples,
                          has_drawn=n_processes > 0 or not is_still)

    def _choose_keys(self) -> list[Any]:
        """Only a sampler of the script's own knows which samples fit together.
        The others are not run, because a permutation may be large."""
        sampler = self._loader.batch_sampler
        if type(sampler) is BatchSampler and isinstance(
                sampler.sampler, (RandomSampler, SequentialSampler)):
            return spread(len(self._loader.dataset), PROBES)
        with TorchGenerators(find_generators(self._loader)).seeded(0):
            return list(next(iter(sampler)))[:PROBES]

    def _collate(self, samples: Any) -> Any:
        loader = self._loader
        if _is_plain(loader):
            return loader.collate_fn(samples)
        return self._load(None, 0, [0], dataset=_Blank(loader.dataset),
                          collate_fn=lambda _: loader.collate_fn(samples))

    def _load(self, kind: type | None, n_processes: int, keys: list[Any],
              **changes: object) -> Any:
        """Draws no seed from the script's generators."""
        return Source(clone(
            self._loader, kind, num_workers=n_processes, pin_memory=False,
            timeout=0, generator=torch.Generator(), **changes)).load_one(keys)


def _keep(samples: Any) -> Any:
    return samples


class Sources:
    """The source of the joined loader, or for one iteration that of a loader
    which the script has derived from it."""

    def __init__(self, loader: Any) -> None:
        self._count_taken: Callable[[], int | None] = lambda: None
        self.join(loader)

    def expect_count(self, count_taken: Callable[[], int | None]) -> None:
        """The loop takes so many mini-batches, and asks for no more. Then the
        sampler must not be read further than alone, because it may draw from
        its generator when it comes to its end."""
        self._count_taken = count_taken

    def join(self, loader: Any) -> None:
        """This is the joined loader from now on."""
        self.loader = loader
        self._joined = self._current = Source(loader)

    def choose(self, derived: Any = None) -> Source:
        """An iteration begins, by default over the joined loader."""
        self._current = self._joined if derived is None else Source(derived)
        return self._current

    def sample(self, iteration: int) -> Iterable[Any]:
        n_taken = self._count_taken()
        return itertools.islice(
            self._current.sample(),
            None if n_taken is None else n_taken + count_ahead(self.loader))

    def load(self, lists: Iterable[Any]) -> Iterator[Any]:
        return self._current.load(lists)

    def begin_iteration(self) -> None:
        self._current.survey.begin_iteration()

    def survey(self) -> Collation:
        return self._current.survey()

    def load_one(self, rows: list[Any]) -> Any:
        return self._current.load_one(rows)

    def load_aside(self, rows: list[Any]) -> Any:
        return self._current.load_aside(rows)
