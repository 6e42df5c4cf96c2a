# SPDX-License-Identifier: Apache-2.0
"""Patches PyTorch as soon as the script has imported it.

`ebsp run --ddp` puts this folder first in PYTHONPATH. The package around it is
loaded under another name, because the user may have installed another release
of ebsp, or none.
"""
from __future__ import annotations

import importlib
import importlib.machinery
import importlib.util
import os
import sys
from types import ModuleType
from typing import Any

_HERE = os.path.dirname(os.path.abspath(__file__))
_PACKAGE = "_ebsp_of_run"


def _patch() -> None:
    spec = importlib.machinery.ModuleSpec(_PACKAGE, None, is_package=True)
    spec.submodule_search_locations = [os.path.dirname(os.path.dirname(_HERE))]
    sys.modules[_PACKAGE] = importlib.util.module_from_spec(spec)
    importlib.import_module(f"{_PACKAGE}._ddp.hooks").install()


class _TorchFinder:
    def find_spec(self, name: str, path: Any = None,
                  target: Any = None) -> importlib.machinery.ModuleSpec | None:
        if name != "torch":
            return None
        specs = (finder.find_spec(name, path, target)
                 for finder in sys.meta_path
                 if finder is not self and hasattr(finder, "find_spec"))
        spec = next(filter(None, specs), None)
        if spec and spec.loader:
            loader: Any = spec.loader
            execute = loader.exec_module

            def execute_and_patch(module: ModuleType) -> None:
                execute(module)
                if module.__name__ == name:
                    sys.meta_path.remove(self)
                    _patch()

            loader.exec_module = execute_and_patch
        return spec


def _run_hidden_module() -> None:
    """Runs the sitecustomize that Python would have found without this one."""
    path = [x for x in sys.path if os.path.abspath(x) != _HERE]
    spec = importlib.machinery.PathFinder.find_spec("sitecustomize", path)
    if spec and spec.loader:
        module = importlib.util.module_from_spec(spec)
        sys.modules["sitecustomize"] = module
        spec.loader.exec_module(module)


sys.meta_path.insert(0, _TorchFinder())
_run_hidden_module()
