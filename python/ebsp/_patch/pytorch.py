# SPDX-License-Identifier: Apache-2.0
"""What ebsp replaces in PyTorch, and the private names that it uses."""
from __future__ import annotations

import contextlib
import functools
import inspect
import numbers
import operator
import os
import re
import sys
import traceback
from multiprocessing.process import BaseProcess
from types import FrameType, MethodType
from typing import Any, Callable, Hashable, Iterator

import torch
import torch.nn.functional as functional
from torch import Tensor, nn
from torch.amp import GradScaler
from torch.nn import Module
from torch.optim import Optimizer

from .._error import PACKAGE
from . import names, places
from .names import Names, later, optional, present, wrap

_Function = Callable[..., Any]

_torch: Any = torch  # for the names that have no annotations
_OPTIMIZERS = sys.modules[Optimizer.__module__]  # has the hooks of all of them
_COMPILER = "torch._dynamo.convert_frame"
_PIECE = 1 << 18  # numbers that are converted at a time
_NARROW = torch.float16, torch.bfloat16, torch.float32
_DRAWS = {torch: ("rand", "randn", "randint", "rand_like", "randn_like",
                  "randint_like", "normal", "bernoulli"),
          Tensor: ("normal_", "uniform_", "bernoulli_", "exponential_")}


def list_names() -> list[Names]:
    return [
        present(torch, "autograd.backward(tensors, grad_tensors, ...) "
                "save(obj, f, ...) serialization _foreach_mul_ "
                "utils.data._utils.pin_memory.pin_memory(data) "
                "utils.data._utils.worker.ManagerWatchdog.is_alive(self) "
                "utils.data.dataloader._BaseDataLoaderIter "
                "nn.modules.batchnorm._BatchNorm.forward(self, input) "
                "nn.modules.batchnorm._NormBase"),
        later(torch.utils.data.dataloader._BaseDataLoaderIter,
              "_index_sampler"),
        present(Tensor, "_version _base _backward_hooks _indices _values "
                "_make_subclass _make_wrapper_subclass "
                "_post_accumulate_grad_hooks"),
        present(torch, "_C._DisableTorchDispatch _C.DisableTorchFunction"),
        optional("_empty_affine_quantized "
                 "_empty_per_channel_affine_quantized"),
        present(Module(), "_parameters _buffers _modules _forward_pre_hooks "
                "_non_persistent_buffers_set"),
        present(GradScaler, "scale(...) step(self, optimizer, ...)"),
        present(torch, "_foreach_copy_ _foreach_norm"),
        present(_OPTIMIZERS, "_global_optimizer_pre_hooks "
                "_global_optimizer_post_hooks"),
        later(Optimizer, "_optimizer_step_pre_hooks "
              "_optimizer_step_post_hooks"),
        optional("_orig_mod _iterator _saved_reduction _storage_Use_Count "
                 "_cdata"),
        # These tell schedulers and gradient scalers about an optimizer.
        optional("_wrapped_by_lr_sched _opt_called "
                 "_step_supports_amp_scaling")]


def check() -> None:
    names.check("torch", list_names())


def has_backward_threads() -> bool:
    """Whether a backward pass that this thread begins runs in a thread for
    each device."""
    return bool(torch.autograd.is_multithreading_enabled())


def keep_backward_in_thread() -> None:
    """Hooks and collectives then come one at a time, in the same order as on
    one device. The GPUs still compute side by side."""
    choose = torch.autograd.set_multithreading_enabled
    if has_backward_threads():
        choose(False)
        names.on_undo(functools.partial(choose, True))


def uncompiled(function: _Function) -> Any:
    """Keeps torch.compile out of a function. This imports the compiler, and
    that may import transformers, so it must not come within `import torch`."""
    wrapper = names.hide_inner(torch.compiler.disable(function))
    places.borrowed.add(wrapper.__code__)
    return wrapper


# ---- tensors, modules and loaders ----

# Counts the changes of a tensor in place.
get_version: Callable[[Tensor], int] = operator.attrgetter("_version")


def get_default_device() -> torch.device:
    """That of PyTorch 2.6 overlooks `with torch.device(...)`."""
    return torch.empty(0).device


def on_device(device: torch.device | None) -> Any:
    """Makes it the default device in this context."""
    is_other = device is not None and device != get_default_device()
    return device if is_other else contextlib.nullcontext()


def is_view(tensor: Tensor) -> bool:
    return tensor._base is not None


def get_base(tensor: Tensor) -> Any:
    """The tensor of which it is a view, or None."""
    return tensor._base


def get_entries(sparse: Tensor) -> tuple[Tensor, Tensor]:
    """Its indices and values, also if it is not coalesced."""
    return sparse._indices(), sparse._values()


@contextlib.contextmanager
def _bypassing_subclasses() -> Iterator[None]:
    with _torch._C._DisableTorchDispatch(), _torch._C.DisableTorchFunction():
        yield


def has_memory(tensor: Any) -> bool:
    """False for a wrapper subclass."""
    if type(tensor).__torch_dispatch__ is Tensor.__torch_dispatch__:
        return True
    with _bypassing_subclasses(), contextlib.suppress(RuntimeError):
        return bool(tensor.data_ptr()
                    > tensor.storage_offset() * tensor.element_size())
    return False


def change_class(tensor: Tensor, kind: type) -> Tensor:
    """A new tensor with the same memory. No code of either class runs."""
    with _bypassing_subclasses():
        changed: Tensor = _torch.Tensor._make_subclass(kind, tensor)
    return changed


def make_wrapper(kind: type, shape: list[int], **options: Any) -> Any:
    """A tensor of a subclass, without memory and without attributes."""
    return _torch.Tensor._make_wrapper_subclass(kind, shape, **options)


def make_quantized(shape: list[int], scheme: tuple[Any, ...],
                   **options: Any) -> Tensor:
    """`scheme` has a scale and a zero point, or many and their axis."""
    if len(scheme) == 2:
        return torch._empty_affine_quantized(
            shape, scale=scheme[0], zero_point=scheme[1], **options)
    return torch._empty_per_channel_affine_quantized(
        shape, scales=scheme[0], zero_points=scheme[1], axis=scheme[2],
        **options)


def copy_all(targets: list[Tensor], sources: list[Tensor]) -> None:
    try:
        if targets:
            torch._foreach_copy_(targets, sources)
    except Exception:  # a subclass may lack it; any other error recurs
        for target, source in zip(targets, sources):
            target.copy_(source)


def cut(x: Tensor, most: int) -> Iterator[Tensor]:
    """Yields views of at most so many numbers, in the order of the rows."""
    if x.numel() <= most:
        yield x
    elif (n_rows := most // (x.numel() // len(x))) > 0:
        for first in range(0, len(x), n_rows):
            yield x[first:first + n_rows]
    else:
        for i in range(len(x)):
            yield from cut(x[i], most)


def _measure_in_pieces(tensor: Tensor) -> float:
    """The processor first converts 16 bits to a copy of float32. A small
    tensor with the result would keep the heap from using that memory again."""
    return sum(float(x.abs().float().sum()) for x in cut(tensor, _PIECE))


def measure_all(tensors: list[Tensor]) -> Tensor:
    """Returns the sum of the magnitudes in each of some dense tensors, on the
    device of the first. It takes a few kernels, and does not wait for them."""
    measure: Any = torch._foreach_norm
    # A sum of 16 bits would hide small changes.
    wide = {"dtype": torch.float32} if all(
        x.dtype in _NARROW for x in tensors) else {}
    with torch.no_grad():
        if (wide and all(x.is_cpu for x in tensors)
                and any(x.element_size() == 2 for x in tensors)):
            return torch.tensor(list(map(_measure_in_pieces, tensors)),
                                dtype=torch.float32, device="cpu")
        norms = measure(tensors, 1, **wide)
        device = norms[0].device
        return torch.stack([x if x.device == device else x.to(device)
                            for x in norms])


def owns_memory(tensor: Tensor) -> bool:
    """Tells whether it is certain that no other tensor has its storage.
    PyTorch 2.6 for the processor cannot count the users of one."""
    count = getattr(torch._C, "_storage_Use_Count", None)
    if not count:
        return False
    storage = tensor.untyped_storage()  # which counts as a user, too
    return bool(count(storage._cdata) == 2)


def multiply_all(tensors: list[Tensor], factor: float) -> None:
    if tensors:
        torch._foreach_mul_(tensors, factor)


def plain_name(name: str) -> str:
    """A name without the wrappers of torch.compile."""
    if "_orig_mod" not in name:
        return name
    return ".".join(part for part in name.split(".") if part != "_orig_mod")


def get_buffers(module: Module) -> Any:
    """The dictionary in which the module looks up its own buffers."""
    return module._buffers


def get_members(module: Module) -> tuple[Any, Any, Any]:
    """The dictionaries of its own parameters, buffers and modules."""
    return module._parameters, module._buffers, module._modules


def is_persistent(module: Module, buffer: str) -> bool:
    return buffer not in module._non_persistent_buffers_set


def is_batch_norm(module: object) -> bool:
    return isinstance(module, nn.modules.batchnorm._BatchNorm)


def has_running_statistics(module: object) -> bool:
    return isinstance(module, nn.modules.batchnorm._NormBase)


def pin_batch(batch: Any) -> Any:
    """What a loader with pin_memory does to a mini-batch."""
    loaders: Any = torch.utils.data
    return loaders._utils.pin_memory.pin_memory(batch)


def forget_processes(loader: Any) -> None:
    """A copy of a loader must not use the persistent ones of the original."""
    vars(loader)["_iterator"] = None


def follow_process(script: BaseProcess) -> None:
    """A loader's process ends with its parent. If that is a fork server, which
    a shutdown ends at once, the process ends with the script instead."""
    if script.pid != os.getppid():
        wrap(_torch.utils.data._utils.worker.ManagerWatchdog, "is_alive",
             lambda own, watchdog: script.is_alive())


def get_batch_sampler(iterator: Any) -> Any:
    return iterator._index_sampler


def has_processes(loader: Any) -> bool:
    """Whether persistent ones have been started."""
    return vars(loader).get("_iterator") is not None


def list_iterators(loader: Any) -> list[str]:
    """The attributes in which a subclass keeps an iterator of PyTorch."""
    kind = torch.utils.data.dataloader._BaseDataLoaderIter
    return [name for name, value in vars(loader).items()
            if isinstance(value, kind) and name != "_iterator"]


def watch_new_loaders(on_new: Callable[[Any], None]) -> None:
    names.watch(torch.utils.data.DataLoader, "__init__",
                lambda loader, _: on_new(loader))


def wrap_iteration(wrapper: _Function) -> None:
    wrap(torch.utils.data.DataLoader, "__iter__", wrapper)


def wrap_next_batch(wrapper: _Function) -> None:
    wrap(torch.utils.data.dataloader._BaseDataLoaderIter, "__next__", wrapper)


# ---- backward passes and files ----

def wrap_backward(wrapper: _Function, may_compile: bool = False) -> None:
    """Tensor.backward and reentrant checkpoints both call this function. Hooks
    on parameters could not tell the end of the one from that of the other."""
    wrap(torch.autograd, "backward", wrapper)
    if not may_compile:
        names.assign(torch.autograd, "backward",
                     uncompiled(torch.autograd.backward))


def is_own_hook(hook: Any) -> bool:
    function = hook.func if isinstance(hook, functools.partial) else hook
    module = getattr(function, "__module__", None) or ""
    return module.startswith(f"{PACKAGE}.")


def watch_clipping(before: Callable[[], None]) -> None:
    before, utils = uncompiled(before), sys.modules["torch.nn.utils"]
    for name in "clip_grad_norm_", "clip_grad_value_":
        with names.also_in_importers(utils, name):
            names.precede(utils, name, lambda _: before())


def replace_sync_batch_norm(wrapper: _Function) -> None:
    """The wrapper gets the `forward` of a plain BatchNorm as the old one."""
    def forward(module: Any, x: Tensor) -> Any:
        return wrapper(nn.modules.batchnorm._BatchNorm.forward, module, x)

    names.assign(nn.SyncBatchNorm, "forward", uncompiled(forward))


def get_reduction(node: Any) -> str | None:
    """How the loss function that has made this node of a graph reduces."""
    return {1: "mean", 2: "sum"}.get(getattr(node, "_saved_reduction", 0))


# ---- optimizers ----

def is_of_pytorch(opt: Any) -> bool:
    return type(opt).__module__.startswith("torch.optim")


def _list_callers() -> Iterator[FrameType]:
    return (frame for frame, _ in traceback.walk_stack(sys._getframe()))


def is_in_step() -> bool:
    """Whether the step of an optimizer has led to this call."""
    return any(x.f_globals is vars(_OPTIMIZERS) for x in _list_callers())


def wrap_step(opt: Any, wrapper: _Function) -> None:
    own, held = opt.step, names.guard(wrapper)

    # GradScaler reads the signature, and schedulers look for their marks.
    @names.wraps(getattr(own, "__func__", own))
    def step(_: Optimizer, *args: Any, **options: Any) -> Any:
        return held[0](own, *args, **options)

    names.assign(opt, "step", MethodType(step, opt))


def _call_before_update(function: Callable[[], None], args: tuple[Any, ...],
                        options: dict[str, Any],
                        before_closure: Callable[[], None] = lambda: None
                        ) -> tuple[Any, Any]:
    """Calls it at once, or after the closure if the step has one. Returns the
    arguments for the step."""
    closure: Any = args[0] if args else options.get("closure")

    def extended(*arguments: Any, **named: Any) -> Any:
        before_closure()
        loss = closure(*arguments, **named)
        function()
        return loss

    if not callable(closure):
        function()
    elif args:
        args = extended, *args[1:]
    else:
        options = {**options, "closure": extended}
    return args, options


def _hook_steps(opt: Any, before_update: Callable[[], None],
                after_step: Callable[[], None]) -> None:
    """A hook of the script may change the model, so ebsp's has to be the last.
    The hooks of all optimizers run after an optimizer's own, in their order of
    registration. So each step moves ebsp's hook to the end of these, unless it
    is there already."""
    handles: list[Any] = []

    def after(stepped: Optimizer, *_: Any) -> None:
        if stepped is opt:
            after_step()

    def before(_: Optimizer, args: Any, options: Any) -> tuple[Any, Any]:
        hooks = _OPTIMIZERS._global_optimizer_post_hooks
        if next(reversed(hooks.values()), None) is not after:
            if handles:
                handles.pop().remove()
            handles.append(
                _OPTIMIZERS.register_optimizer_step_post_hook(after))
        rest, options = _call_before_update(before_update, args[1:], options)
        return (*args[:1], *rest), options

    names.on_undo(opt.register_step_pre_hook(uncompiled(before)).remove)
    names.on_undo(lambda: handles and handles.pop().remove())


def enclose_updates(opt: Any, begin: Callable[[], None],
                    pause: Callable[[], None],
                    end: Callable[[], None]) -> None:
    """Calls `begin` and `end` around each step. If that has a closure, `pause`
    comes before each call of it, and `begin` only after it."""
    def step(own: _Function, *args: Any, **options: Any) -> Any:
        args, options = _call_before_update(begin, args, options, pause)
        try:
            return own(*args, **options)
        finally:
            end()

    begin, pause, end = map(uncompiled, (begin, pause, end))
    wrap_step(opt, step)


def watch_steps(opt: Any, before_update: Callable[[], None],
                after_step: Callable[[], None],
                wrap_closure: Callable[[Any], Any] | None) -> None:
    """PyTorch's hooks serve for its own optimizers. Others may lack them, or
    run them twice because their step calls that of their parent."""
    before_update, after_step = map(uncompiled, (before_update, after_step))
    if not wrap_closure and is_of_pytorch(opt):
        _hook_steps(opt, before_update, after_step)
        return

    def step(own: _Function, *args: Any, **options: Any) -> Any:
        if wrap_closure:
            args = (wrap_closure(args[0] if args else options.pop("closure")),)
        args, options = _call_before_update(before_update, args, options)
        loss = own(*args, **options)
        after_step()
        return loss

    wrap_step(opt, step)


def watch_gradient_reads(on_read: Callable[[FrameType, Tensor], None],
                         on_write: Callable[[], None] = lambda: None) -> None:
    """Reports each frame that reads `grad` of a parameter."""
    def read(parameter: Tensor) -> Any:
        on_read(sys._getframe(1), parameter)
        return own.__get__(parameter)

    def write(parameter: Tensor, gradient: Any) -> None:
        on_write()
        own.__set__(parameter, gradient)

    own: Any = Tensor.grad
    names.assign(nn.Parameter, "grad", property(read, write, own.__delete__))


def watch_new_optimizers(on_new: Callable[[Optimizer], None]) -> None:
    """Reports each optimizer that is created from now on."""
    names.watch(Optimizer, "__init__", lambda opt, _: on_new(opt))


def watch_scaling(on_scaled: Callable[[Any, Any], None],
                  may_compile: bool = False) -> None:
    """Reports each GradScaler that is on, with the losses that it returns."""
    on_scaled = on_scaled if may_compile else uncompiled(on_scaled)

    def after(scaler: Any, outputs: Any) -> None:
        if scaler.is_enabled():
            on_scaled(scaler, outputs)

    names.watch(GradScaler, "scale", after)


def wrap_scaled_steps(wrapper: Callable[[Any, _Function], Any]) -> None:
    """The wrapper gets the optimizer, and the call of GradScaler.step."""
    def step(own: _Function, scaler: Any, optimizer: Any, *args: Any,
             **options: Any) -> Any:
        return wrapper(optimizer,
                       lambda: own(scaler, optimizer, *args, **options))

    wrap(GradScaler, "step", step)


def replace_step(opt: Any, step: _Function) -> None:
    function = uncompiled(step)
    function._wrapped_by_lr_sched = True  # or a scheduler would warn
    opt.step = MethodType(function, opt)


def unscales_itself(opt: Any) -> bool:
    """Whether GradScaler leaves that and the test for an overflow to it."""
    return getattr(opt, "_step_supports_amp_scaling", False)


def ask_for_unscaled_gradients(opt: Any) -> None:
    """GradScaler then unscales them, also for a fused optimizer."""
    opt._step_supports_amp_scaling = False


def call_pre_hooks(opt: Optimizer) -> None:
    """For a step that takes the place of the optimizer's own."""
    _call_hooks(opt, _OPTIMIZERS, "_global_optimizer_pre_hooks")
    _call_hooks(opt, opt, "_optimizer_step_pre_hooks")


def call_post_hooks(opt: Optimizer) -> None:
    _call_hooks(opt, opt, "_optimizer_step_post_hooks")
    _call_hooks(opt, _OPTIMIZERS, "_global_optimizer_post_hooks")


def _call_hooks(opt: Optimizer, holder: object, name: str) -> None:
    for hook in getattr(holder, name, {}).values():
        hook(opt, (opt,), {})


# ---- schedulers ----

def allow_early_step(opt: Any) -> None:
    """A worker that comes late steps its scheduler before its optimizer, which
    PyTorch would warn about."""
    opt._opt_called = True


def stop_schedule(schedule: Any) -> None:
    """Its step() does nothing from now on."""
    def reduce(self: Any, protocol: int) -> tuple[Any, ...]:
        """A pickle or a copy is of the script's own class."""
        return object.__new__, (kind,), *object.__reduce_ex__(self, 2)[2:]

    # An attribute of the object would get into its state_dict().
    kind = type(schedule)
    schedule.__class__ = type(kind.__name__, (kind,),
                              {"step": lambda *args, **kwargs: None,
                               "__reduce_ex__": reduce})


# ---- for the test of the cut ----

def stop_steps(opt: Optimizer) -> None:
    def step(own: _Function, closure: Any = None, **options: Any) -> Any:
        return closure() if closure else None

    wrap_step(opt, step)


def find_dropout_rates(module: Module) -> dict[str, float]:
    """Attention and stochastic depth have rates of their own."""
    kind = type(module).__name__
    is_layer = "Drop" in kind or "Stochastic" in kind
    return {name: value for name, value in vars(module).items()
            if type(value) is float and (
                re.search("dropout|drop$|drop_p|drop.*_rate", name)
                or is_layer and name == "p")}


def has_dropout(whole: Module) -> bool:
    return any(x.training and any(find_dropout_rates(x).values())
               for x in whole.modules())


def replacing_backward(wrapper: _Function) -> Any:
    """In this context the wrapper gets PyTorch's own function, and the other
    wrappers do not run."""
    return names.wrapped(
        torch.autograd, "backward", lambda own, *args, **options:
        wrapper(inspect.unwrap(own), *args, **options))


@contextlib.contextmanager
def without_gradient(leaf: Tensor) -> Iterator[None]:
    """Sets aside its gradient, and the hooks that may step with a new one."""
    hooks = leaf._post_accumulate_grad_hooks or {}
    gradient, leaf.grad, saved = leaf.grad, None, dict(hooks)
    hooks.clear()
    try:
        yield
    finally:
        leaf.grad = gradient
        hooks.update(saved)


def without_compiler() -> Any:
    """Compiled functions run as they are written in this context. Otherwise
    each new size would be compiled."""
    if "torch._dynamo" in sys.modules:
        return torch.compiler.set_stance("force_eager")
    return contextlib.nullcontext()


def offloading_compiled() -> Any:
    """The compiler saves fewer activations than the code as it is written. So
    in this context such code keeps them in main memory."""
    def pack(x: Tensor) -> Callable[[], Tensor]:
        is_weight = isinstance(x._base if is_view(x) else x, nn.Parameter)
        moves = x.is_cuda and not is_weight and would_be_compiled()
        return _offload(x.detach()) if moves else x.detach().detach

    frames = sys.modules.get("torch._dynamo.eval_frame")
    if torch.cuda.is_initialized() and getattr(frames, "cached_backends", ()):
        return torch.autograd.graph.saved_tensors_hooks(
            pack, lambda fetch: fetch())
    return contextlib.nullcontext()


def _offload(x: Tensor) -> Callable[[], Tensor]:
    """The result fetches the tensor back with the strides that it had. Kernels
    may rely on these, as efficient attention does for a padded mask."""
    if type(x) is not Tensor or x.layout != torch.strided or x.is_nested:
        return functools.partial(x.cpu().to, x.device)
    shape, strides, device = x.shape, x.stride(), x.device
    # What an expansion repeats is copied once.
    values = x[tuple(slice(None if n else 1) for n in strides)].cpu()
    return lambda: values.new_empty_strided(
        values.shape, strides, device=device).copy_(values).as_strided(
            shape, strides)


def has_compiled() -> bool:
    """Whether torch.compile has made any code in this process."""
    counters = getattr(sys.modules.get("torch._dynamo.utils"), "counters", {})
    return bool(counters.get("stats", {}).get("unique_graphs"))


def would_be_compiled() -> bool:
    """Whether the caller is inside a function that torch.compile has made."""
    return any(frame.f_globals.get("__name__") == "torch._dynamo.eval_frame"
               and "callback" in frame.f_code.co_freevars
               for frame in _list_callers())


def is_in_compiler() -> bool:
    """Whether the compiler itself makes this call, to try it on tensors
    without memory. In PyTorch 2.6 `is_compiling` does not tell that."""
    frame: FrameType | None = sys._getframe()
    while frame and frame.f_globals.get("__name__") != _COMPILER:
        frame = frame.f_back
    return bool(frame)


def find_spectral_norms(module: Module) -> list[Any]:
    """PyTorch has them as modules, and in an older form as hooks."""
    return [x for x in (module, *module._forward_pre_hooks.values())
            if "n_power_iterations" in getattr(x, "__dict__", ())]


def list_spectral_norms(whole: Module) -> list[Any]:
    return [x for part in whole.modules() for x in find_spectral_norms(part)]


@contextlib.contextmanager
def holding_noise(whole: Module, on_noise: Callable[[Hashable, Tensor], None]
                  ) -> Iterator[None]:
    """Switches dropout off, and lets spectral normalization keep its vectors.
    `on_noise` gets each random tensor before the script does, after a key that
    is equal for draws at one line and from one range."""
    def draw(own: _Function, *args: Any, **options: Any) -> Tensor:
        noise: Tensor = own(*args, **options)
        caller = sys._getframe(2)
        bounds: list[Any] = [x for x in (*args, *options.values())
                             if isinstance(x, numbers.Real)
                             and own.__name__ not in ("rand", "randn")]
        on_noise((caller.f_code, caller.f_lineno, own.__name__, *bounds),
                 noise)
        return noise

    def keep(own: _Function, input: Tensor, *_: Any, **__: Any) -> Tensor:
        return input

    def attend(own: _Function, *args: Any, **options: Any) -> Any:
        options.pop("dropout_p", None)
        return own(*args, **options)

    with contextlib.ExitStack() as scope:
        with names.until(scope):
            for owner, draws in _DRAWS.items():
                for name in draws:
                    wrap(owner, name, draw)
            for name in dir(functional):
                if "dropout" in name:
                    wrap(functional, name, keep)
            wrap(functional, "scaled_dot_product_attention", attend)
            for module in whole.modules():
                for name in find_dropout_rates(module):
                    names.assign(module, name, 0.0)
            for norm in list_spectral_norms(whole):
                names.assign(norm, "n_power_iterations", 0)
        yield


def stop_statistics(on_batch_norm: Callable[[], None]) -> None:
    """Batch normalization takes its running statistics from now on. The
    function is called where those of the mini-batch were asked for, but not
    for SyncBatchNorm, which gets them in a run."""
    own = functional.batch_norm

    def batch_norm(input: Tensor, running_mean: Any, running_var: Any,
                   weight: Any = None, bias: Any = None,
                   training: bool = False, momentum: float = 0.1,
                   eps: float = 1e-5) -> Any:
        if training:
            on_batch_norm()
        if running_mean is None:
            running_mean = torch.zeros(input.shape[1], device=input.device)
            running_var = running_mean + 1
        return own(input, running_mean, running_var, weight, bias, eps=eps)

    functional.batch_norm = batch_norm
    replace_sync_batch_norm(lambda _, m, x: batch_norm(
        x, m.running_mean, m.running_var, m.weight, m.bias, eps=m.eps))
