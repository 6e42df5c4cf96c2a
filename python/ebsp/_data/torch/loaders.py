# SPDX-License-Identifier: Apache-2.0
"""Takes the script's DataLoader apart, and makes others like it."""
from __future__ import annotations

import copy
import sys
from types import FrameType
from typing import Any, Callable, Iterator

import torch
from torch.utils.data import DataLoader

from ..._objects import has_state
from ..._patch import pytorch


def list_layers(sampler: Any) -> Iterator[Any]:
    """A sampler and those inside it, from the outermost one."""
    while sampler is not None:
        yield sampler
        sampler = getattr(sampler, "sampler", None)


def find_generators(loader: Any) -> list[torch.Generator]:
    layers = list_layers(getattr(loader, "batch_sampler", None)
                         if isinstance(loader, DataLoader) else None)
    found = (getattr(x, "generator", None) for x in (loader, *layers))
    return list({id(x): x for x in found
                 if isinstance(x, torch.Generator)}.values())


def clone(loader: Any, kind: type | None = None, **changes: object) -> Any:
    """Keeps all options, also those of a subclass or of a later PyTorch, but
    not the persistent processes. A wrapper that poses as a DataLoader, as that
    of accelerate does, gets a clone of the one inside."""
    new: Any = object.__new__(kind or type(loader))
    vars(new).update(vars(loader), **changes)
    pytorch.forget_processes(new)
    if "dataset" not in vars(loader):
        for name, inner in vars(loader).items():
            if isinstance(inner, DataLoader):
                vars(new)[name] = clone(inner, None, **changes)
    return new


def view(loader: Any, **members: object) -> Any:
    """The loader as an object of a subclass with these members. Both have the
    same attributes, so they share the place that `state_dict` gives."""
    kind = type(loader)
    new: Any = object.__new__(type(kind.__name__, (kind,), members))
    new.__dict__ = vars(loader)
    return new


def find_original(loader: Any) -> Any:
    """The script's own loader, if this one stands in for it."""
    return vars(type(loader)).get("ebsp_original", loader)


def _copy_deeply(loader: Any, memo: dict[int, Any]) -> Any:
    memo[id(loader)] = new = clone(loader)
    vars(new).update(copy.deepcopy(vars(new), memo))
    return new


def _stand_for(loader: Any) -> dict[str, object]:
    """The members of any class that stands in for this loader. A copy stays
    joined, but a pickle gets the script's own loader."""
    return {"ebsp_original": loader, "__copy__": clone,
            "__deepcopy__": _copy_deeply,
            "__reduce_ex__": lambda *_: (copy.copy, (loader,))}


def make_proxy(loader: Any, **methods: object) -> Any:
    """An object with these methods, and with the attributes of the loader.
    From Python 3.12 on a test for a protocol does not ask __getattr__."""
    forwarded = {name: staticmethod(getattr(loader, name)) for name in (
        "state_dict", "load_state_dict") if has_state(loader)}
    members: dict[str, object] = {
        **forwarded, **methods, **_stand_for(loader),
        "__getattr__": lambda _, name: getattr(loader, name),
        "__setattr__": lambda _, name, value: setattr(loader, name, value)}
    return type("Joined", (), members)()


def substitute(
        loader: Any, train: Callable[[FrameType], Iterator[Any]],
        on_length: Callable[[FrameType, bool], None] | None = None,
        **methods: object) -> Any:
    """An object like `loader` that gives the mini-batches of `train` while the
    script trains, and its own under torch.no_grad().

    Both functions get the frame of the script. `on_length` is called where
    that may take the length of an epoch after an iteration of `train`, and is
    told whether the length counts samples. The object gets the further
    `methods`, too."""
    has_trained = False

    def note_length(is_of_samples: bool) -> None:
        if on_length and has_trained:
            on_length(sys._getframe(2), is_of_samples)

    def watched(name: str) -> property:
        def get(_: object) -> Any:
            note_length(is_of_samples=True)
            return getattr(loader, name)
        return property(get)

    def iterate(_: object) -> Iterator[Any]:
        nonlocal has_trained
        has_trained = torch.is_grad_enabled()
        return train(sys._getframe(1)) if has_trained else iter(loader)

    def count(_: object) -> int:
        note_length(is_of_samples=False)
        return len(loader)

    methods.update(__iter__=iterate, __len__=count)
    if not isinstance(loader, DataLoader):
        return make_proxy(loader, **methods)
    # The wrapper of accelerate pickles `__class__`, which needs a known name.
    joined = view(loader, **methods, **_stand_for(loader),
                  __class__=loader.__class__, dataset=watched("dataset"),
                  sampler=watched("sampler"))
    return joined if has_state(loader) else clone(loader, type(joined))
