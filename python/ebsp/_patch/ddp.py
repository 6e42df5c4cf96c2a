# SPDX-License-Identifier: Apache-2.0
"""What `ebsp run --ddp` replaces in PyTorch, and the private names that it
uses. Each wrapper gets the old method before its arguments."""
from __future__ import annotations

import sys
from typing import Any, Callable, Iterator

import torch
from torch.nn.parallel import DistributedDataParallel, distributed
from torch.utils.data import dataloader

from . import names
from .names import Names, later, optional, present, wrap

_Function = Callable[..., Any]

# In torch.distributed a function hides the module of the same name.
_RENDEZVOUS = sys.modules.get("torch.distributed.rendezvous")


def list_names() -> list[Names]:
    return [
        present(dataloader, "_BaseDataLoaderIter.__init__(self, loader, ...) "
                "_BaseDataLoaderIter.__next__(self)"),
        later(dataloader, "_BaseDataLoaderIter._index_sampler "
              "_BaseDataLoaderIter._sampler_iter"),
        present(distributed, "_DDPJoinHook.main_hook(self, ...)"),
        later(DistributedDataParallel, "_join_config "
              "require_backward_grad_sync require_forward_param_sync"),
        present(torch.autograd,
                "Variable._execution_engine.queue_callback(callback)"),
        present(torch, "_disable_dynamo"),
        present(_RENDEZVOUS, "TCPStore _create_c10d_store"),
        optional("_gpu_gather")]


def check() -> None:
    names.check("torch", list_names())


def open_store(make: _Function, *args: Any, **options: Any) -> Any:
    """`make` is TCPStore. Servers and clients ask for libuv even where PyTorch
    was built without it, as in Debian 13. Its older code then takes over."""
    try:
        return make(*args, **options)
    except RuntimeError as error:
        if "without libuv" not in str(error):
            raise
    return make(*args, **{**options, "use_libuv": False})


def do_without_libuv() -> None:
    wrap(_RENDEZVOUS, "TCPStore", open_store)


def wrap_stores(wrapper: _Function) -> None:
    wrap(_RENDEZVOUS, "_create_c10d_store", wrapper)


def watch_gathers(listener: Callable[[Any, Any], None]) -> None:
    """The listener gets the own tensor and the group of each gather."""
    def gather(own: _Function, *args: Any, **options: Any) -> Any:
        if not torch.compiler.is_compiling():
            tensor = args[1] if len(args) > 1 else options.get(
                "tensor", options.get("input_tensor"))
            listener(tensor,
                     args[2] if len(args) > 2 else options.get("group"))
        return own(*args, **options)

    for name in "all_gather", "all_gather_into_tensor", "all_gather_single":
        if hasattr(torch.distributed, name):
            wrap(torch.distributed, name, gather)


def wrap_gather_of_accelerate(wrapper: _Function) -> None:
    """The wrapper gets one tensor at a time."""
    module: Any = sys.modules.get("accelerate.utils.operations")

    def gather(own: _Function, data: Any) -> Any:
        return module.recursively_apply(lambda x: wrapper(own, x), data,
                                        error_on_other_type=True)

    if hasattr(module, "_gpu_gather"):
        wrap(module, "_gpu_gather", gather)


def wrap_iterators(init: _Function, take_next: _Function) -> None:
    """Wraps the iterators of all loaders."""
    wrap(dataloader._BaseDataLoaderIter, "__init__", init)
    wrap(dataloader._BaseDataLoaderIter, "__next__", take_next)


def get_sampler(iterator: Any) -> Any:
    return getattr(iterator, "_index_sampler", None)


def replace_sampler(iterator: Any, sampler: Any,
                    resume: Callable[[Iterator[Any]], Iterator[Any]]) -> None:
    """`resume` takes over the epoch that the old sampler has begun."""
    iterator._index_sampler = sampler
    iterator._sampler_iter = resume(iterator._sampler_iter)


def wrap_models(init: _Function, forward: _Function) -> None:
    wrap(DistributedDataParallel, "__init__", init)
    wrap_forward(forward)


def wrap_forward(forward: _Function) -> None:
    wrap(DistributedDataParallel, "forward", forward)


def watch_models(listener: Callable[[Any], None]) -> None:
    """The listener gets each model that DDP wraps."""
    names.watch(DistributedDataParallel, "__init__",
                lambda self, _: listener(self.module))


def ignore_communication_hooks() -> None:
    """Such a hook may round or scale the gradient, and only in the passes that
    exchange it."""
    wrap(DistributedDataParallel, "register_comm_hook", lambda *_, **__: None)


def replace_loaders(replace: Callable[[Any], Any]) -> None:
    """`replace` gives the loader to read when an iteration begins."""
    def iterate(own: _Function, loader: Any) -> Any:
        other = replace(loader)
        return own(loader) if other is loader else iter(other)

    wrap(dataloader.DataLoader, "__iter__", iterate)


def watch_backward(listener: Callable[[], None]) -> None:
    """The listener is called before each backward pass."""
    def backward(own: _Function, *args: Any, **options: Any) -> Any:
        listen()
        return own(*args, **options)

    listen = untraced(listener)
    wrap(torch.autograd, "backward", backward)


def is_under_join(model: Any) -> bool:
    return bool(model._join_config.enable)


def watch_shadow_passes(listener: Callable[[], None]) -> None:
    """Under Join a rank without samples answers the calls of the others. The
    listener is called after each of their backward passes that DDP reduces."""
    def main_hook(own: _Function, hook: Any) -> None:
        own(hook)
        if hook.ddp.require_forward_param_sync:
            listener()

    wrap(distributed._DDPJoinHook, "main_hook", main_hook)


def call_after_pass(callback: Callable[[], None]) -> None:
    """Comes inside a backward pass."""
    engine: Any = torch.autograd.Variable._execution_engine
    engine.queue_callback(callback)


def untraced(function: _Function) -> Any:
    """Keeps torch.compile out of a function, and unlike compiler.disable does
    not import the compiler into every process that imports PyTorch."""
    return torch._disable_dynamo(function)
