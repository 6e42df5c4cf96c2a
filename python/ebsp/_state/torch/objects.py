# SPDX-License-Identifier: Apache-2.0
"""Saves and loads the states of optimizers, and of other objects.

Optimizer.load_state_dict does not give back what was saved. It converts each
tensor to the type of its parameter, garbles texts and named tuples, and may
copy everything. A worker would then make other steps than the lead. So a state
that the optimizer has given as it holds it passes through that call unchanged.
Tensors are converted only if their parameter has another type in the lead.
"""
from __future__ import annotations

import functools
from collections import deque
from typing import Any, Container, Iterable, Iterator

import torch
from torch import Tensor
from torch.nn import Module
from torch.optim import Optimizer
from torch.overrides import TorchFunctionMode

from ... import _nested, _tree
from ..._error import Error
from ..._patch.pytorch import plain_name
from .. import keeping
from ..values import Gap
from . import settings
from .table import list_parameters
from .values import HOST, Loader, Model, Saver
from .wrappers import keeping_containers, list_nested, list_states

# A further entry of such a state, with the types of the parameters.
_AS_HELD = "ebsp_types"
# And one with the inner optimizers that a wrapper leaves out, by their index.
_INNER = "ebsp_inner"


def _adapt_options(stored: dict[str, Any], own: dict[str, Any]) -> None:
    """Makes a group of the run's optimizer fit this worker's device. There a
    rate may have to be a tensor, or must not be one."""
    for key in stored.keys() & own.keys():
        if key in settings.OF_THE_DEVICE:
            stored[key] = own[key]
        elif isinstance(own[key], Tensor):
            stored[key] = torch.as_tensor(stored[key], dtype=own[key].dtype,
                                          device=own[key].device)
        elif isinstance(own[key], float) and isinstance(stored[key], Tensor):
            stored[key] = stored[key].item()


def _adapt_groups(stored: Any, own: Any) -> None:
    """A wrapper may have the groups anywhere in its state."""
    if isinstance(stored, (list, tuple)) and isinstance(own, (list, tuple)):
        stored, own = dict(enumerate(stored)), dict(enumerate(own))
    if not (isinstance(stored, dict) and isinstance(own, dict)):
        return
    for key in (stored.keys() & own.keys()) - {"state"}:
        if key != "param_groups":
            _adapt_groups(stored[key], own[key])
        elif len(stored[key]) != len(own[key]):
            raise Error(f"the optimizer has {len(own[key])} groups of "
                        "parameters, but that of the run has "
                        f"{len(stored[key])}: add all of them before "
                        "ebsp.join")
        else:
            for group, own_group in zip(stored[key], own[key]):
                _adapt_options(group, own_group)


def _has_usual_keys(state: Any) -> bool:
    return (isinstance(state, dict) and isinstance(state.get("state"), dict)
            and "param_groups" in state)


def _find_tensors(tree: Any) -> set[int]:
    """Is quicker than _nested.find for the many dictionaries of a state."""
    def search(values: Iterable[Any]) -> None:
        for x in values:
            if type(x) is Tensor:
                found.add(id(x))
            elif isinstance(x, (dict, list)):
                search(x.values() if isinstance(x, dict) else x)
            else:
                found.update(map(id, _nested.find(x, torch.is_tensor)))

    found: set[int] = set()
    search([tree])
    return found


def _list_types(opt: Optimizer) -> list[str]:
    return [str(x.dtype) for x in list_parameters(opt)]


def _find_devices(opt: Optimizer) -> dict[Any, torch.device]:
    """By the keys under which a state has the parameters."""
    return {i: x.device for i, x in enumerate(list_parameters(opt))}


class _Unconverted(TorchFunctionMode):  # type: ignore[misc]
    """In this context some tensors are neither converted nor copied."""

    def __init__(self, ids: set[int]) -> None:
        super().__init__()
        self._ids = ids

    def __torch_function__(self, func: Any, types: Any, args: Any = (),
                           kwargs: Any = None) -> Any:
        if (getattr(func, "__name__", "") in ("to", "__deepcopy__")
                and id(args[0]) in self._ids):
            return args[0]
        return func(*args, **kwargs or {})


class _Sealed:
    """A value that load_state_dict would copy, or take for a list."""

    def __init__(self, value: Any) -> None:
        self.value = value

    def __deepcopy__(self, memo: Any) -> _Sealed:
        return self


def _is_fragile(x: Any) -> bool:
    if isinstance(x, Tensor):
        return type(x).__deepcopy__ is not Tensor.__deepcopy__
    return (isinstance(x, (Iterable, torch.Generator, Optimizer))
            and type(x) not in (dict, list, tuple))


def _list_entries(states: Any) -> Iterator[tuple[Any, Any, Any]]:
    return ((state, key, x) for state in states.values()
            if isinstance(state, dict) for key, x in state.items())


class _Ids(list):  # type: ignore[type-arg]
    """PyTorch searches a group's ids once for each tensor that it loads, which
    takes minutes for a long list."""

    def __init__(self, ids: list[Any]) -> None:
        super().__init__(ids)
        self._set = set(ids)

    def __contains__(self, x: object) -> bool:
        return x in self._set


def _load_unchanged(opt: Optimizer, loaded: dict[str, Any],
                    types: list[str]) -> None:
    """Where the count of steps lies depends on this worker's options."""
    converted = {id(loaded["state"].get(i)) for i, (own, stored)
                 in enumerate(zip(_list_types(opt), types)) if own != stored}
    kept = []
    for state, key, x in _list_entries(loaded["state"]):
        if key == "step" or id(state) in converted and _find_tensors(
                list(x) if isinstance(x, deque) else x):
            continue
        kept.append(x)
        if any(map(_is_fragile, _nested.walk(x))):
            state[key] = _Sealed(x)
    with _Unconverted(_find_tensors(kept)):
        opt.load_state_dict(loaded)
    for states in list_states(opt):
        for state, key, x in _list_entries(states):
            if isinstance(x, _Sealed):
                state[key] = x.value


class States:
    """Serves for saving or loading one state of the run."""

    def __init__(self, whole: Module, trained: list[Tensor],
                 eager: Container[int] = (), knows_gaps: bool = True) -> None:
        """`eager` has the ids of the optimizers that begin with a state."""
        self._eager = eager
        self._whole, self._model = whole, Model(whole, trained)
        self.gaps: list[Gap] = []  # of all that it has saved
        self._knows_gaps = knows_gaps  # an older checkpoint lists none

    def save(self, x: Any, name: str, omitted: object = _tree.LEFT_OUT) -> Any:
        """Takes any object that keep= does."""
        if isinstance(x, Optimizer):
            return self.save_optimizer(x)
        saver = Saver(self._model, x, name, self.gaps)
        saver.omitted = omitted
        return keeping.take_apart(x, saver)

    def load(self, x: Any, stored: Any,
             filler: keeping.Filler = keeping.Filler()) -> None:
        if isinstance(x, Optimizer):
            self.load_optimizer(x, stored)
        else:
            keeping.put_together(x, stored, filler,
                                 functools.partial(Loader, self._model))

    def _find_extras(self) -> dict[str, Module]:
        """The modules with a state besides parameters and buffers."""
        return {plain_name(name): x for name, x in self._whole.named_modules()
                if not type(x).__module__.startswith("torch.")
                and type(x).get_extra_state is not Module.get_extra_state
                and type(x).set_extra_state is not Module.set_extra_state}

    def save_extras(self) -> dict[str, Any]:
        saved = {}
        for name, x in self._find_extras().items():
            saver = Saver(self._model, x, type(x).__name__, self.gaps)
            saved[name] = saver.attempt(
                lambda: saver.save(x.get_extra_state()))
        return saved

    def load_extras(self, stored: dict[str, Any]) -> None:
        for name, x in self._find_extras().items():
            if stored.get(name, _tree.LEFT_OUT) is not _tree.LEFT_OUT:
                x.set_extra_state(Loader(self._model, x, False).load(
                    stored[name], x.get_extra_state()))

    def _make_saver(self, opt: Optimizer) -> Saver:
        return Saver(self._model, opt, type(opt).__name__, self.gaps, True)

    def save_optimizer(self, opt: Optimizer) -> Any:
        saver = self._make_saver(opt)
        return saver.attempt(lambda: self._take_all_apart(opt, saver))

    def _take_all_apart(self, opt: Optimizer, saver: Saver) -> Any:
        whole, nested = opt.state_dict(), list_nested(opt)
        saved = self._take_apart(opt, whole, saver)
        given = _find_tensors(whole) if nested[1:] else set()
        for i, inner in enumerate(nested[1:], 1):
            held = _find_tensors(vars(inner).get("state"))
            if held and held.isdisjoint(given) and isinstance(saved, dict):
                given |= held
                saved.setdefault(_INNER, {})[i] = self._take_apart(
                    inner, inner.state_dict(), self._make_saver(inner))
        return saved

    def _take_apart(self, opt: Optimizer, whole: Any, saver: Saver) -> Any:
        if not _has_usual_keys(whole):
            saver.is_of_steps = True
            return saver.save(whole)
        rest, devices = dict(whole), _find_devices(opt)
        states = rest.pop("state")
        saved: dict[str, Any] = {**saver.save(rest), "state": {}}
        saver.bases, saver.is_of_steps = _find_tensors(states), True
        saver.is_late = id(opt) not in self._eager
        for key, state in states.items():
            saver.device = devices.get(key, HOST)
            if type(key) is int:
                saved["state"][key] = saver.save(state)
            else:  # the key may name a gap
                saved["state"].update(saver.save({key: state}))
        for state, key, x in _list_entries(saved["state"]):
            if key == "step" and getattr(x, "tag", None) == "placed":
                state[key] = x.fields[0]  # load_state_dict places it
        if saver.bases <= _find_tensors(list_states(opt)):
            saved[_AS_HELD] = _list_types(opt)
        return saved

    def load_optimizer(self, opt: Optimizer, stored: Any) -> None:
        if stored is _tree.LEFT_OUT:
            return
        types, inner = None, {}
        if isinstance(stored, dict):
            stored = dict(stored)
            types, inner = stored.pop(_AS_HELD, None), stored.pop(_INNER, {})
        loaded = self._put_together(opt, stored)
        _adapt_groups(loaded, opt.state_dict())
        with keeping_containers(opt):
            if getattr(type(opt), "load_state_dict",
                       None) is Optimizer.load_state_dict:
                opt.state.clear()  # for its memory; another class may need it
                for group in loaded["param_groups"]:
                    group["params"] = _Ids(group["params"])
            if types:
                _load_unchanged(opt, loaded, types)
            else:
                opt.load_state_dict(loaded)
        for i, x in enumerate(list_nested(opt)):
            self.load_optimizer(x, inner.get(i, _tree.LEFT_OUT))

    def _put_together(self, opt: Optimizer, stored: Any) -> Any:
        """A parameter whose state lacks something begins without one."""
        own, devices = opt.state_dict(), _find_devices(opt)
        loader = Loader(self._model, opt, True)
        if not _has_usual_keys(stored):
            return loader.load(stored, own)
        loaded = loader.load({**stored, "state": {}}, own)
        loaded = _tree.fill_in(loaded, {**own, "state": {}})
        for key, state in stored["state"].items():
            n_holes = loader.n_holes
            if isinstance(state, dict):  # what is loaded once stays there
                loader.load_on(HOST, state.get("step"))
            entry = loader.load_on(devices.get(key, HOST), {key: state},
                                   own["state"])
            if loader.n_holes == n_holes:
                loaded["state"].update(entry)
            elif not self._knows_gaps:
                raise Error("the checkpoint lacks a part of the state of "
                            f"{type(opt).__name__}: start a new run from its "
                            "model, which ebsp.load gives")
        return loaded
