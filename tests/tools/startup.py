# SPDX-License-Identifier: Apache-2.0
"""Lets a test's Python start sooner. The locked environment runs the file that
EBSP_TEST_STARTUP names before anything else.

A tiny training spends most of its time on things that it does not need.
The garbage collector and ebsp's searches of the heap walk over all that the
imports make, again and again.
Optimizers and ebsp import PyTorch's compiler, only to tell it to keep out,
and Lightning and accelerate only to ask whether a model is compiled.
PyTorch reads its own source to find out where each operator is defined, and
transformers reads that of all its models to list their names.
PyTorch also prepares for tracing and exporting, and at the exit it removes
its operators one by one. torchmetrics imports the models of some metrics.
"""
from __future__ import annotations

import atexit
import functools
import gc
import operator
import os
import sys
from importlib import import_module
from importlib.machinery import PathFinder
from types import ModuleType
from typing import Any, Callable

Function = Callable[..., Any]

# Its wrappers stand for PyTorch's own. Under another name ebsp would take them
# for the script, and all calls of modules for those of one line.
__name__ = "torch.startup"

# These parts of PyTorch are imported at their first use, or before one of the
# modules that count on them.
_DEFERRED = ("export", "_meta_registrations", "_native")
_DEPENDENT = ("torch._decomp", "torch._dynamo", "torch._prims", "torch._refs")


def _load_dependent(execute: Function, module: Any) -> None:
    if "torch._meta_registrations" in sys.modules:
        execute(module)
        return
    # They import each other, which works only in PyTorch's own order.
    del sys.modules[module.__name__]
    for part in _DEFERRED:
        import_module(f"torch.{part}")
    import_module(module.__name__)


def _hide_objects() -> None:
    """No object of a training exists yet. ebsp searches a frozen heap, too, so
    it hears of one only when the script has frozen it."""
    count, freeze = gc.get_freeze_count, gc.freeze

    def freeze_openly() -> None:
        gc.get_freeze_count = count
        freeze()
    freeze()
    gc.get_freeze_count, gc.freeze = lambda: 0, freeze_openly


def _load_torch(execute: Function, module: Any) -> None:
    import ctypes
    for part in _DEFERRED:
        sys.modules[f"torch.{part}"] = ModuleType(part)
    execute(module)
    for part in _DEFERRED:
        del sys.modules[f"torch.{part}"]
        vars(module).pop(part, None)
    module._lazy_modules |= {*_DEFERRED, "_decomp", "_prims", "_refs"}
    # torch._prims would do this.
    module._C._set_generator_metaclass(
        import_module("torch._custom_class_base").CustomClassBaseMeta)
    # This runs when Python has ended, before the destructors of C++.
    libc = ctypes.CDLL(None)
    libc.on_exit(libc._exit, None)
    _hide_objects()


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


class _CompiledModels(type):
    def __instancecheck__(cls, value: object) -> bool:
        compiler = sys.modules.get("torch._dynamo.eval_frame")
        return isinstance(value, getattr(compiler, "OptimizedModule", ()))


def _load_without_compiler(execute: Function, module: Any) -> None:
    stand_in: Any = ModuleType("torch._dynamo")
    stand_in.OptimizedModule = _CompiledModels("OptimizedModule", (), {})
    compiler = sys.modules.setdefault("torch._dynamo", stand_in)
    execute(module)
    if compiler is stand_in:
        del sys.modules["torch._dynamo"]


def _patch_accelerate(module: Any) -> None:
    for name in "is_compiled_module", "has_compiled_regions":
        setattr(module, name,
                _until_compiler(lambda _: False, getattr(module, name)))


def _patch_comparison(module: Any) -> None:
    module._HAS_DTENSOR = False  # or assert_close imports it, and SymPy


def _patch_autograd(module: Any) -> None:
    """To compare the shapes of given gradients it imports SymPy."""
    name, make = "torch.fx.experimental.symbolic_shapes", module._make_grads
    plain: Any = ModuleType(name)
    plain.expect_true, plain.sym_eq = bool, operator.eq

    def make_grads(*arguments: Any, **options: Any) -> Any:
        found = sys.modules.setdefault(name, plain)
        try:
            return make(*arguments, **options)
        finally:
            if found is plain:
                sys.modules.pop(name, None)
    module._make_grads = make_grads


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


def _patch_metrics(module: Any) -> None:
    module._TORCHVISION_AVAILABLE = False
    module._TRANSFORMERS_GREATER_EQUAL_4_4 = False
    module._TRANSFORMERS_GREATER_EQUAL_4_10 = False


_PATCHES = {"accelerate.utils.other": _patch_accelerate,
            "torch._compile": _patch_compile,
            "torch._library.utils": _patch_sources,
            "torch.autograd": _patch_autograd,
            "torch.compiler": _patch_compiler,
            "torch.optim.optimizer": _patch_optimizer,
            "torch.testing._comparison": _patch_comparison,
            "torchmetrics.utilities.imports": _patch_metrics,
            "transformers.utils.import_utils": _patch_model_names}


def _load_patched(execute: Function, module: Any) -> None:
    execute(module)
    _PATCHES[module.__name__](module)


_LOADERS = {"torch": _load_torch,
            "lightning.fabric.wrappers": _load_without_compiler,
            "lightning.pytorch.utilities.compile": _load_without_compiler,
            **dict.fromkeys(_DEPENDENT, _load_dependent),
            **dict.fromkeys(_PATCHES, _load_patched)}


class _Finder:
    def find_spec(self, name: str, path: Any = None,
                  target: Any = None) -> Any:
        if name not in _LOADERS:
            return None
        spec: Any = PathFinder.find_spec(name, path)
        if not spec or not str(spec.origin).startswith(sys.prefix):
            return None  # a test has hidden the library, or imitates it
        spec.loader.exec_module = functools.partial(_LOADERS[name],
                                                    spec.loader.exec_module)
        return spec


sys.meta_path.insert(0, _Finder())
# Triton would report the frozen objects as leaks, behind a script's error.
sys.modules["triton"] = None  # type: ignore[assignment]
# PyTorch does without the bindings of CUDA.
sys.modules["cuda"] = None  # type: ignore[assignment]
gc.set_threshold(2_000_000)
atexit.register(gc.freeze)
