# SPDX-License-Identifier: Apache-2.0
"""The state of a PyTorch script, for newcomers and checkpoints."""
from __future__ import annotations

import warnings
from time import monotonic
from typing import Any, Iterator, Mapping, Sequence

import torch
from torch import Tensor
from torch.nn import Module
from torch.optim import Optimizer
from torch.optim.lr_scheduler import ReduceLROnPlateau

from ... import _abi, _progress
from ..._device.mapped import Mapped
from ..._device.vector import TYPES
from ..._digest import digest
from ..._error import Error
from ..._generators import Generators
from ..._patch import python
from ..._patch.fabric import unwrap_optimizer
from ..._patch.pytorch import cut, get_version, has_compiled
from .. import keeping
from ..replica import COMPILED
from ..values import Gap
from . import dense, settings
from .checksums import checksum
from .constants import Constants
from .kinds import Kinds
from .objects import States
from .scalers import Scalers, is_scaler
from .table import as_real, fingerprint_all, list_parameters
from .tensors import Tensors
from .untrained import Untrained
from .wrappers import list_nested, list_states

_SEARCH_SECONDS = 60  # after which schedulers are looked for again
_PIECE = 1 << 20  # numbers that are converted at a time


def _cut_floats(tensor: Tensor) -> Iterator[Tensor]:
    """Its numbers as float32 in main memory, a few at a time."""
    if type(tensor) is not Tensor:  # a subclass may lack the other operations
        tensor = torch.empty(tensor.shape, device="cpu").copy_(tensor)
    return (x.cpu().float().reshape(-1) for x in cut(tensor, _PIECE))


def _has_more_digits(own: Tensor, given: Tensor) -> bool:
    return own.dtype == torch.float64 and own.cpu().float().equal(
        given.float())


def _has_state(kind: type) -> bool:
    return not issubclass(kind, (Module, Optimizer)) and any(
        "load_state_dict" in vars(base) for base in kind.__mro__)


def _find_scale(helpers: list[tuple[str, Any]]) -> float:
    """That of the first gradient scaler that is on, among names and states."""
    return next((float(state["scale"]) for name, state in helpers
                 if name.endswith("GradScaler") and state), 1.0)


def _get_settings(state: Any) -> list[settings.Settings]:
    """An older checkpoint has only the latest ones."""
    return state.get("settings") or [
        settings.read_group(group) for opt in state["optimizers"]
        for group in opt["param_groups"]]


class Replica:
    """See ebsp._state.replica.Replica."""

    def __init__(self, tensors: Tensors, memory: Mapped,
                 optimizers: list[Optimizer], generators: Generators,
                 keep: Sequence[object]) -> None:
        self._tensors, self._memory = tensors, memory
        self.optimizers, self.keep = optimizers, keep
        self.generators = generators
        # For the steps of optimizers. All take the lead's with its state.
        self.seed = digest([bytes(torch.get_rng_state().tolist())])
        # When this script joined, and when the first one of the run did.
        self._own_settings = self._run_settings = settings.read(optimizers)
        # The classes of those that were created after ebsp.join, by index.
        self._later: dict[int, str] = {}
        types = sorted({str(x.dtype) for x in tensors.trained})
        self._machine = f"{tensors.describe_devices()} {types}"
        self.is_in_main_memory = tensors.devices[0].type == "cpu"
        self.steps = [0] * max(len(optimizers), 1)
        self.n_trained = len(tensors.trained)
        self.is_trained = any(float(x.get("step", 1)) > 0
                              for opt in optimizers
                              for x in getattr(opt, "state", {}).values()
                              if isinstance(x, dict) and x)
        self._eager = {id(x) for opt in optimizers for x in list_nested(opt)
                       if any(list_states(x))}
        self._outlines = keeping.Outlines(keep)
        self._tried: object = None  # how much there was to save at that time
        self._constants = Constants(tensors)
        self._untrained = Untrained(tensors)
        self.scalers = Scalers(tensors.trained)
        self._was_training = False  # the model's mode in the last pass
        self._helpers: list[Any] = []
        self._loaded_epochs: dict[Any, int] = {}  # of each ReduceLROnPlateau
        self._searched = -float("inf")

    @property
    def machine(self) -> str:
        """An optimizer from outside of PyTorch may bring kernels that Triton
        compiles, as many versions of Muon do."""
        kinds = (type(list_nested(opt)[-1]) for opt in self.optimizers)
        is_foreign = any(not x.__module__.startswith("torch.") for x in kinds)
        return self._machine + COMPILED * (is_foreign or has_compiled())

    def take_memory(self, memory: Mapped) -> None:
        """The tensors have grown, and the run has new vectors for them."""
        self._memory, self.n_trained = memory, len(self._tensors.trained)

    def adopt(self, opt: Optimizer) -> int:
        """A new optimizer takes the place of the one that has had any of its
        parameters, or else the next one. Returns its index."""
        parameters = set(list_parameters(opt))
        index = next((i for i, old in enumerate(self.optimizers)
                      if not parameters.isdisjoint(list_parameters(old))),
                     len(self.optimizers))
        self.optimizers[index:index + 1] = [opt]
        if index == len(self.steps):
            self.steps.append(max(self.steps))
        self._later[index] = type(opt).__name__
        self._searched = -float("inf")
        return index

    def count_step(self, optimizer: int) -> None:
        self.steps[optimizer] += 1

    def has_inner_steps(self) -> bool:
        return any(any(list_states(x)) for opt in self.optimizers
                   for x in list_nested(opt)[1:])

    def expect_empty_epoch(self) -> None:
        """A scheduler may step in an empty epoch; its state is taken later."""
        warnings.filterwarnings("ignore", r"Detected call of `lr_scheduler")

    def note_pass(self) -> None:
        self._was_training = self._tensors.is_training()
        self.scalers.forget_pass()

    def is_evaluating(self) -> bool:
        return self._was_training and not self._tensors.is_training()

    def wants_gradients(self) -> bool:
        return torch.is_grad_enabled()

    # ---- values ----

    def split(self, address: int) -> list[Any]:
        return self._memory.views(address)

    def write_values(self) -> None:
        values = dict(enumerate(self._tensors.values()))
        self._memory.write(self._memory.push, values)
        self._memory.finish()

    def read_values(self, address: int) -> None:
        values = dict(enumerate(self._tensors.values()))
        for i, view in enumerate(self._memory.views(address)):
            if _has_more_digits(values[i], view):
                del values[i]
        self._memory.follow_work()
        self._memory.read(address, values)
        self._memory.finish()

    def fingerprint(self) -> int:
        return digest(fingerprint_all(
            x.cpu().float() if x.dtype == torch.float64 else x
            for x in self._tensors.trained))

    def stamp(self) -> object:
        buffers = [x.get() for x in self._tensors.buffers
                   if not x.is_statistic]
        return sum(map(get_version, [*self._tensors.trained, *buffers]))

    def has_statistics(self) -> bool:
        return any(x.is_statistic and x.has_changed()
                   for x in self._tensors.buffers)

    def measure_untrained(self) -> dict[str, float]:
        return self._untrained.measure_changed()

    def list_values(self) -> list[Any]:
        values = self._tensors.values()
        self._memory.finish()
        return values

    def get_precision(self, values: Any) -> int:
        return next((precision for precision, dtype in TYPES.items()
                     if dtype == values.dtype), _abi.PRECISION_FLOAT32)

    def view_values(self, data: memoryview, precision: int) -> Any:
        return torch.frombuffer(data, dtype=TYPES[precision])

    def take_values(self, values: Mapping[int, Any]) -> None:
        own = self.list_values()
        for i, given in _progress.counting(values.items()):
            if not _has_more_digits(own[i], given):
                own[i].copy_(given)

    def digest_values(self) -> int:
        return digest(map(checksum, _progress.counting(self.list_values())))

    def find_difference(self, values: Mapping[int, Any],
                        tolerance: float) -> str | None:
        for i in (i for i in values if i < self.n_trained):
            own = as_real(self._tensors.trained[i])
            limit = max(tolerance, 4 * torch.finfo(own.dtype).eps)
            distance = norm = 0.0  # both are squared
            for x, given in zip(_cut_floats(own), _cut_floats(values[i])):
                distance += float((x - given).square().sum())
                norm += float(given.square().sum())
            if distance > limit ** 2 * norm:
                return self._tensors.name(self._tensors.trained[i])
        return None

    # ---- the state ----

    def has_scheduler(self) -> bool:
        return bool(self.keep) or any(map(self._is_scheduler, self._helpers))

    def _is_scheduler(self, x: object) -> bool:
        return _has_state(type(x)) and any(
            unwrap_optimizer(vars(x).get("optimizer")) is opt
            for opt in self.optimizers)

    def make_states(self) -> States:
        return States(self._tensors.whole, self._tensors.trained)

    def save_kept(self, states: States | None = None) -> list[Any]:
        states = states or self.make_states()
        return [states.save(x, keeping.get_title(x)) for x in self.keep]

    def describe_constants(self) -> Any:
        return self._constants.describe()

    def compare_constants(self, descriptions: list[Any]) -> None:
        self._constants.compare(descriptions)

    def save(self, with_gradients: bool = False) -> Any:
        states = States(self._tensors.whole, self._tensors.trained,
                        self._eager)
        helpers = self._find_helpers(_SEARCH_SECONDS)
        if not any(self.steps):  # the script may yet create a scheduler
            self._searched = -float("inf")
        return {
            "steps": self.steps, "seed": self.seed, **self._constants.save(),
            "precise": {i: x for i, x in enumerate(self._tensors.values())
                        if x.dtype == torch.float64},
            "gradients": [x.grad if with_gradients and self.optimizers
                          else x.grad is not None and not x.grad.is_sparse
                          for x in self._tensors.trained],
            "optimizers": list(map(states.save_optimizer, self.optimizers)),
            "later": self._later, "settings": self._run_settings,
            "helpers": [(type(x).__name__, states.save(x, type(x).__name__))
                        for x in helpers],
            "keep": self.save_kept(states),
            **self._outlines.save(self.keep, Kinds(self._tensors.whole)),
            "resized": self._tensors.list_resized(),
            "names": list(self._tensors.list_saved()),
            "extras": states.save_extras(),
            "gaps": list(dict.fromkeys(states.gaps))}

    def try_saving(self) -> tuple[Any, int] | None:
        values = self._tensors.values()  # fails if they no longer fit
        extent = [(id(opt), *map(len, list_states(opt)))
                  for opt in self.optimizers]
        if extent == self._tried:
            return None
        self._tried, searched = extent, self._searched
        saved = self.save()
        self._searched = searched  # the script may yet create a scheduler
        return saved, sum(x.numel() * x.element_size() for x in values)

    def load(self, state: Any, may_keep_rates: bool,
             is_early: bool = False) -> None:
        rates = self.get_rates()
        self.steps, self.seed = list(state["steps"]), state.get("seed", 0)
        old = _get_settings(state)
        self._run_settings = state.get("revised", old)
        self._load_tensors(state)
        states = States(self._tensors.whole, self._tensors.trained,
                        knows_gaps="gaps" in state)
        states.load_extras(state.get("extras", {}))
        for kept in self._outlines.pair(self.keep, Kinds(self._tensors.whole),
                                        state, is_early):
            states.load(*kept)
        later = state.get("later", {})
        if is_early and (later or self._later):
            return
        self._load_optimizers(states, state["optimizers"], later)
        helpers = list(self._find_helpers(0)) if state["helpers"] else []
        has_schedulers = any(hasattr(x, "optimizer") for x in helpers)
        revision = settings.Revision(list(zip(self._run_settings, old)),
                                     list(filter(self._is_scheduler, helpers)))
        for name, stored in state["helpers"]:
            # If the script creates it later, the state is loaded again then.
            for x in [x for x in helpers if type(x).__name__ == name][:1]:
                helpers.remove(x)
                if stored:
                    states.load(x, stored)
                if isinstance(x, ReduceLROnPlateau):
                    self._loaded_epochs[x] = vars(x)["last_epoch"]
        if not self._later:
            revision.apply(self.optimizers)
        self._rescale_gradients(state)
        if may_keep_rates and not has_schedulers:
            self.set_rates(rates)

    def find_mismatches(self, state: Any, is_final: bool) -> list[Gap]:
        """A trained parameter under another name is used in another way, as
        after pruning. Older checkpoints list no names."""
        tensors, own = self._tensors, self._tensors.list_saved()
        names = own.keys() ^ set(state.get("names", own))
        names |= set(tensors.list_resized()) - state["constants"].keys()
        trained = set(tensors.trained)
        others = list(self._outlines.compare(self.keep, Kinds(tensors.whole),
                                             state))
        if not is_final:
            kinds = dict(state["helpers"]).keys() ^ {
                type(x).__name__ for x in self._find_helpers(0)}
            # A script may use a gradient scaler only on some devices.
            others += [f"the {x}" for x in sorted(kinds) if "Scaler" not in x]
            self._searched = -float("inf")
        return [*(Gap(f'"{x}"', own.get(x) in trained) for x in sorted(names)),
                *(Gap(what, False) for what in others)]

    def revise_settings(self, state: Any) -> tuple[str, str]:
        """The settings are no choice of a script that has loaded a trained
        optimizer. They cannot be matched with those of an older checkpoint,
        or of optimizers that were created later."""
        new = old = _get_settings(state)
        if ("settings" in state and len(old) == len(self._own_settings)
                and not (self.is_trained or state.get("later"))):
            new = state["revised"] = list(
                map(settings.revise, self._own_settings, old))
        unused = list(zip(self._own_settings, new))
        helpers = self._describe_helpers() if state["helpers"] else []
        for kind in dict(helpers):
            unused += zip(settings.read_schedulers(helpers, kind),
                          settings.read_schedulers(state["helpers"], kind))
        used = list(zip(old, new))
        return settings.describe(used), settings.describe(unused)

    def _load_optimizers(self, states: States, stored: list[Any],
                         later: dict[int, str]) -> None:
        """One that the run has not come to yet stays new."""
        for i, name in later.items():
            if self._later.get(i) != name:
                raise Error(f"the run uses an optimizer ({name}) that it has "
                            "created during the training, but this script has "
                            "not yet: create it also if the loop begins at a "
                            "later epoch")
        n_own = len(self.optimizers)
        if len(stored) > n_own or any(i not in self._later
                                      for i in range(len(stored), n_own)):
            raise Error(f"the script has {n_own} optimizers, but the run has "
                        f"{len(stored)}")
        self.steps += [max(self.steps)] * (n_own - len(self.steps))
        for i, state in enumerate(stored):
            if i in later or i not in self._later:
                states.load_optimizer(self.optimizers[i], state)

    def _load_tensors(self, state: Any) -> None:
        self._constants.load(state)
        values = self._tensors.values()
        for i, stored in state["precise"].items():
            values[i].copy_(stored)
        # An optimizer steps where the gradient is zero, but not without one.
        for x, stored in zip(self._tensors.trained, state["gradients"]):
            x.grad = (dense.copy(stored, x.device).to(x.dtype)
                      if isinstance(stored, Tensor)
                      else torch.zeros_like(x) if stored else None)

    def _rescale_gradients(self, state: Any) -> None:
        """Those of the state have the lead's loss scale."""
        if not any(isinstance(x, Tensor) for x in state["gradients"]):
            return
        factor = (_find_scale(self._describe_helpers())
                  / _find_scale(state["helpers"]))
        for x in self._tensors.trained:
            if x.grad is not None:
                x.grad.mul_(factor)

    def _describe_helpers(self) -> list[tuple[str, Any]]:
        return [(type(x).__name__, x.state_dict())
                for x in self._find_helpers(0)]

    def _find_helpers(self, most_seconds: float) -> list[Any]:
        """The schedulers of the optimizers, and the gradient scalers. Neither
        is known to an optimizer, so this searches all objects."""
        if monotonic() - self._searched < most_seconds:
            return self._helpers
        self._helpers = [x for x in python.find_objects(_has_state)
                         if self._is_scheduler(x) or is_scaler(x)]
        self._searched = monotonic()
        return self._helpers

    # ---- rates and scales ----

    def get_scale(self) -> float | None:
        return self.scalers.get_scale()

    def take_scales(self, scales: list[float | None]) -> None:
        self.scalers.take_scales(scales)

    def has_stepped_plateau(self) -> bool:
        return any(isinstance(x, ReduceLROnPlateau)
                   and vars(x)["last_epoch"] > self._loaded_epochs.get(x, 0)
                   for x in self._find_helpers(_SEARCH_SECONDS))

    def get_rates(self) -> list[Any]:
        return [None if group.get("lr") is None else float(group["lr"])
                for opt in self.optimizers for group in opt.param_groups]

    def set_rates(self, rates: list[Any]) -> None:
        groups = [x for opt in self.optimizers for x in opt.param_groups]
        for group, rate in zip(groups, rates):
            if rate is not None:
                settings.write(group, "lr", rate)
