# SPDX-License-Identifier: Apache-2.0
"""What ebsp replaces in Lightning Fabric, and the private names that it uses.
`package` is lightning.fabric or lightning_fabric."""
from __future__ import annotations

import contextlib
import sys
from typing import Any, Callable

from .._interface import Run
from . import accelerate, names
from .names import Names, later, present, watch, wrap

_Note = Callable[[Any], None]

_PACKAGES = "lightning.fabric", "lightning_fabric"


def list_names(package: Any) -> list[Names]:
    return [
        present(package, "Fabric.no_backward_sync(self, module, enabled) "
                "Fabric.is_global_zero Fabric.save(...) Fabric.log_dict(...) "
                "wrappers._FabricModule wrappers._FabricOptimizer"),
        later(package, "wrappers._FabricDataLoader._dataloader")]


def check(package: Any) -> None:
    names.check("lightning", list_names(package), package)


def unwrap_optimizer(opt: Any) -> Any:
    """The one that steps inside a wrapper of Lightning or accelerate."""
    if any(x.__name__ in ("_FabricOptimizer", "LightningOptimizer")
           for x in type(opt).__mro__):
        return opt.optimizer
    return accelerate.unwrap(opt)


def watch_setups(package: Any, on_model: _Note, on_optimizer: _Note,
                 on_loader: _Note) -> None:
    """The functions get what is inside Fabric's wrappers."""
    wrappers = package.wrappers
    watch(wrappers._FabricModule, "__init__",
          lambda self, _: on_model(self.module))
    watch(wrappers._FabricOptimizer, "__init__",
          lambda self, _: on_optimizer(self.optimizer))
    watch(wrappers._FabricDataLoader, "__init__",
          lambda self, _: on_loader(self._dataloader))


def watch_loops(package: Any, replace: Callable[[Any], Any]) -> None:
    """When an iteration begins, `replace` may give another loader for good."""
    def iterate(own: Any, self: Any) -> Any:
        self._dataloader = replace(self._dataloader)
        return own(self)

    wrap(package.wrappers._FabricDataLoader, "__iter__", iterate)


def adapt(run: Run) -> None:
    """To Fabric each worker is the only process, so all of them would write.
    Does nothing unless the script has imported it."""
    def no_backward_sync(own: Any, self: Any, module: Any,
                         enabled: bool = True) -> Any:
        return run.no_sync() if enabled else contextlib.nullcontext()

    def in_lead(own: Any, *args: Any, **options: Any) -> None:
        if run.evaluates():
            own(*args, **options)

    for package in map(sys.modules.get, _PACKAGES):
        if kind := getattr(package, "Fabric", None):
            wrap(kind, "no_backward_sync", no_backward_sync)
            names.assign(kind, "is_global_zero",
                         property(lambda self: run.evaluates()))
            for name in "save", "log_dict":
                wrap(kind, name, in_lead)
