# SPDX-License-Identifier: Apache-2.0
"""Lets a test's Python start sooner. The locked environment runs the file that
EBSP_TEST_STARTUP names before anything else.

A tiny training spends most of its time on things that it does not need.
The garbage collector walks over all that the imports make, again and again.
Optimizers and ebsp import PyTorch's compiler, only to tell it to keep out.
PyTorch reads its own source to find out where each operator is defined, and
transformers reads that of all its models to list their names.
"""
from __future__ import annotations

import atexit
import functools
import gc
import os
import sys
from importlib.machinery import PathFinder
from typing import Any, Callable

Function = Callable[..., Any]


def _until_compiler(plain: Function, original: Function) -> Function:
    @functools.wraps(original)
    def choose(*arguments: Any, **options: Any) -> Any:
        chosen = original if "torch._dynamo" in sys.modules else plain
        return chosen(*arguments, **options)
    return choose


def _patch_compile(module: Any) -> None:
    decorate = module._disable_dynamo

    def disable(fn: Function | None = None, **options: Any) -> Any:
        original = decorate(fn, **options)
        return _until_compiler(fn, original) if fn else original
    module._disable_dynamo = disable


def _patch_compiler(module: Any) -> None:
    decorate = module.disable

    def disable(fn: Function | None = None, **options: Any) -> Any:
        if fn is None or "torch._dynamo" in sys.modules:
            return decorate(fn, **options)

        @functools.wraps(fn)
        def disabled(*arguments: Any, **keywords: Any) -> Any:
            return decorate(fn, **options)(*arguments, **keywords)
        return _until_compiler(fn, disabled)
    module.disable = disable


def _patch_optimizer(module: Any) -> None:
    decorate = module._use_grad_for_differentiable

    def use_grad(step: Function) -> Function:
        def plain(self: Any, *arguments: Any, **options: Any) -> Any:
            needs_graph = self.defaults["differentiable"]
            with module.torch.set_grad_enabled(needs_graph):
                return step(self, *arguments, **options)
        return _until_compiler(plain, decorate(step))
    module._use_grad_for_differentiable = use_grad


def _patch_sources(module: Any) -> None:
    def get_source(stacklevel: int) -> str:
        frame = sys._getframe(stacklevel)
        return f"{frame.f_code.co_filename}:{frame.f_lineno}"
    module.get_source = get_source


def _patch_model_names(module: Any) -> None:
    """The list is kept in the environment, whose packages never change."""
    import pickle
    from pathlib import Path
    read = module.create_import_structure_from_path
    kept = Path(sys.prefix, "model-names.pickle")

    def read_once(path: str) -> Any:
        folder = str(path).removesuffix("/__init__.py")
        if not (folder.startswith(sys.prefix) and folder.endswith("/models")):
            return read(path)
        if not kept.exists():
            fresh = kept.with_suffix(f".{os.getpid()}")
            fresh.write_bytes(pickle.dumps(read(path)))
            fresh.replace(kept)
        return pickle.loads(kept.read_bytes())
    module.create_import_structure_from_path = read_once


_PATCHES = {"torch._compile": _patch_compile,
            "torch._library.utils": _patch_sources,
            "torch.compiler": _patch_compiler,
            "torch.optim.optimizer": _patch_optimizer,
            "transformers.utils.import_utils": _patch_model_names}


class _Finder:
    def find_spec(self, name: str, path: Any = None,
                  target: Any = None) -> Any:
        if name not in _PATCHES:
            return None
        spec: Any = PathFinder.find_spec(name, path)
        execute = spec.loader.exec_module

        def execute_and_patch(module: Any) -> None:
            execute(module)
            _PATCHES[name](module)
        spec.loader.exec_module = execute_and_patch
        return spec


sys.meta_path.insert(0, _Finder())
# Triton would report the frozen objects as leaks, behind a script's error.
sys.modules["triton"] = None  # type: ignore[assignment]
gc.set_threshold(200_000)
atexit.register(gc.freeze)
