# SPDX-License-Identifier: Apache-2.0
"""What ebsp wraps in PyTorch to follow the loop of an unchanged script: the
iterators of loaders, and the calls of modules and loss functions."""
from __future__ import annotations

import contextlib
import functools
import sys
from typing import Any, Callable, ContextManager, Iterator, Protocol

import torch
from torch.compiler import is_compiling
from torch.utils.data import dataloader

from .._script import walk_callers
from . import losses, names
from .names import Names, optional, present, wrap
from .pytorch import get_members, is_in_compiler, is_own_hook, uncompiled

_Function = Callable[..., Any]

_LOSSES = ("cross_entropy_loss nll_loss_nd binary_cross_entropy mse_loss "
           "l1_loss smooth_l1_loss huber_loss").split()
_SAVED = "_raw_saved_"  # the prefix of a node's attributes for its activations


def list_names() -> list[Names]:
    return [present(dataloader, "_BaseDataLoaderIter._next_index(self) "
                    "_BaseDataLoaderIter._reset(self, loader, first_iter) "
                    "_SingleProcessDataLoaderIter "
                    "_MultiProcessingDataLoaderIter"),
            present(torch.nn.Module(), "_forward_hooks _forward_pre_hooks "
                    "_backward_hooks _call_impl"),
            optional("_C _nn _backward_pre_hooks _post_accumulate_grad_hooks "
                     "_orig_mod _compiled_call_impl")]


def check() -> None:
    names.check("torch", list_names())


# ---- loaders ----

def watch_iterators(on_begin: Callable[[Any, Any], None],
                    prepare: Callable[[Any], Any]) -> None:
    """`on_begin` gets an iterator and its loader before either draws a random
    number. `prepare` gives the loader from which processes are started."""
    def init(own: _Function, iterator: Any, loader: Any) -> None:
        on_begin(iterator, loader)
        own(iterator, loader)

    def reset(own: _Function, iterator: Any, loader: Any,
              first_iter: bool = False) -> None:
        if not first_iter:  # persistent processes keep their iterator
            on_begin(iterator, loader)
        own(iterator, loader, first_iter)

    wrap(dataloader._BaseDataLoaderIter, "__init__", init)
    wrap(dataloader._BaseDataLoaderIter, "_reset", reset)
    wrap(dataloader._MultiProcessingDataLoaderIter, "__init__",
         lambda own, iterator, loader: own(iterator, prepare(loader)))


def wrap_sampling(wrapper: _Function) -> None:
    """An iterator calls this for the numbers of the samples that it loads."""
    wrap(dataloader._BaseDataLoaderIter, "_next_index", wrapper)


def sample(iterator: Any) -> Any:
    return iterator._next_index()


def is_of_pytorch(iterator: Any) -> bool:
    return type(iterator) in (dataloader._SingleProcessDataLoaderIter,
                              dataloader._MultiProcessingDataLoaderIter)


# ---- calls ----

class Observer(Protocol):
    is_inside: bool  # of a call, so that further ones are of no interest

    def enter(self, callee: Any, inputs: Any) -> tuple[Any] | None:
        """Returns the output, or None if the call has to be made."""

    def leave(self, outputs: list[Any]) -> None:
        """The call was made. The list is empty if that has failed."""


def wrap_modules(observer: Observer, below: Observer | None = None) -> None:
    """`below` sees only the calls that `observer` lets pass. Hooks on modules
    could not leave a call out."""
    module = torch.nn.Module
    plain = module.__call__
    own = _observe(plain, plain, below, below) if below else plain
    names.assign(module, "__call__",
                 _observe(own, plain, observer, below or observer))


def wrap_losses(observer: Observer) -> None:
    for name in _LOSSES:
        loss = getattr(torch._C._nn, name)
        names.assign(torch._C._nn, name,
                     _observe(loss, loss, observer, observer, is_method=False))
        losses.keep_scriptable(torch._C._nn, name)


def is_in_module() -> bool:
    """Whether the call of a module has led to this one."""
    return any(x.f_code.co_name == "_call_impl" for x, _ in walk_callers())


def _observe(own: _Function, plain: _Function, observer: Observer,
             below: Observer, is_method: bool = True) -> Any:
    """A call that is of no interest to either observer goes straight to
    `plain`. The compiler does not take the wrapper for a function of its own,
    or it would compile it again for each module that has a graph break."""
    enter = uncompiled(lambda *x: observer.enter(*x))
    leave = uncompiled(lambda x: observer.leave(x))
    is_tried = uncompiled(is_in_compiler)

    @names.wraps(own)
    def call(*args: Any, **options: Any) -> Any:
        if is_compiling() or observer.is_inside and below.is_inside:
            return plain(*args, **options)
        if observer.is_inside or is_tried():
            return own(*args, **options)
        if kept := enter(args[0] if is_method else own, (args, options)):
            return kept[0]
        outputs = []
        try:
            outputs.append(own(*args, **options))
        finally:
            leave(outputs)
        return outputs.pop()

    frames = sys.modules.get("torch._dynamo.eval_frame")
    getattr(frames, "skip_code", id)(call.__code__)
    return call


def list_forward_hooks(module: Any) -> list[Any]:
    return [*module._forward_pre_hooks.values(),
            *module._forward_hooks.values()]


def count_forward_hooks(module: Any) -> int:
    return len(module._forward_pre_hooks) + len(module._forward_hooks)


def has_backward_hooks(x: Any) -> bool:
    """Whether the script has any on a module or a parameter."""
    hooks = (y for name in ("_backward_hooks", "_backward_pre_hooks",
                            "_post_accumulate_grad_hooks")
             for y in (getattr(x, name, None) or {}).values())
    return not all(map(is_own_hook, hooks))


def is_compiled(module: Any) -> bool:
    return ("_orig_mod" in get_members(module)[2]
            or bool(vars(module).get("_compiled_call_impl")))


def save_autocast() -> Callable[[], ContextManager[object]]:
    """The result restores the present settings in a context."""
    @contextlib.contextmanager
    def restoring() -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            for device, (is_on, dtype) in saved.items():
                if is_on or torch.is_autocast_enabled(device):
                    stack.enter_context(torch.autocast(device, dtype, is_on))
            yield

    saved = {x: (torch.is_autocast_enabled(x), torch.get_autocast_dtype(x))
             for x in ("cpu", "cuda")}
    return restoring


@functools.lru_cache(maxsize=None)
def _list_saved(kind: type) -> list[str]:
    return [name for name in dir(kind) if name.startswith(_SAVED)]


def free_saved(node: Any) -> None:
    """Frees the activations that a node of a graph holds, as its backward pass
    would. PyTorch refuses those that are absent or have hooks already."""
    for name in _list_saved(node.__class__):
        with contextlib.suppress(RuntimeError):
            saved = getattr(node, name)
            for x in saved if isinstance(saved, tuple) else [saved]:
                with contextlib.suppress(RuntimeError):
                    x.register_hooks(lambda _: None, lambda _: None)


def wrap_differentiation(wrapper: _Function) -> None:
    with names.also_in_importers(torch.autograd, "grad"):
        wrap(torch.autograd, "grad", wrapper)
