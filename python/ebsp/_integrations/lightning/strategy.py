# SPDX-License-Identifier: Apache-2.0
"""The strategy with which Lightning runs in lockstep."""
from __future__ import annotations

import contextlib
import functools
import os
import sys
from typing import TYPE_CHECKING, Any, Callable, ContextManager, Iterator

import torch

from ... import _abi, _claim, _process
from ..._data.torch.loaders import find_original, make_proxy
from ..._error import PACKAGE, Error
from ..._group.group import Group
from ..._lockstep import trainings
from ..._lockstep.torch import trainers
from ..._lockstep.torch.run import TorchRun
from ..._loop.loop import Left, Loop
from ..._loop.torch.loader import list_epochs
from ..._membership.choices import Choices
from ..._membership.torch import choices
from ..._objects import has_state
from ..._patch import names
from ..._proof import finding, tensors
from ..._turns import take_turn
from .. import following
from . import evaluation, lightning
from .metrics import MetricsWatch
from .windows import Turns, has_plain_steps, has_windows, log_at_once

# The base of a strategy is known only when one is made, because each of
# Lightning's two packages accepts only its own.
if TYPE_CHECKING:
    _Base = Any
else:
    _Base = object


_CHOSEN = "max_epochs max_steps accumulate_grad_batches gradient_clip_val"
_has_tuned = False
_derived: dict[tuple[type, type], type] = {}


def _derive(kind: type, base: type) -> Any:
    """An object of `base` can become one of the result only if the first
    parent has its layout."""
    if (kind, base) not in _derived:
        parents = type(base.__name__, (base,), {}), kind, base
        _derived[kind, base] = type(kind.__name__, parents, {})
    return _derived[kind, base]


class Strategy(_Base):  # type: ignore[misc]
    """Makes `fit` of Lightning's Trainer join the run.

    The loader's batch size is then that of the whole run, and only one worker
    writes logs and checkpoints. A script that does not import ebsp needs no
    such line, because each `fit` joins by itself.

    Caller: all workers. Each call of `fit` is one training.
    Policies: balance and auto. Under the others it raises Error.
    Without `ebsp run`: trains alone, on the first of the Trainer's devices.

    Example:
        trainer = Trainer(strategy=ebsp.lightning.Strategy())
        trainer.fit(module, loader)
    """

    global_rank: int
    _loop: Loop  # of the run
    _watched: MetricsWatch

    def __new__(cls, *args: Any, **options: Any) -> Any:
        if hasattr(cls, "setup"):  # it has its base, as in a copy
            return object.__new__(cls)
        package = lightning.guess_package(sys._getframe(1).f_globals)
        return object.__new__(
            _derive(cls, package.strategies.SingleDeviceStrategy))

    def __init__(self) -> None:
        super().__init__()
        self.prepare_lockstep([])  # the Trainer sets the devices

    @classmethod
    def take_over(cls, strategy: Any) -> None:
        """Turns the strategy that a Trainer has into one of this class."""
        device = strategy.root_device
        lightning.change_class(strategy, _derive(cls, type(strategy)))
        cls.prepare_lockstep(strategy, [device])

    @contextlib.contextmanager
    def fitting(self) -> Iterator[None]:
        """In this context an unchanged script calls `fit`."""
        with self._fit:
            yield
        if self._run and self._has_ended:
            self._run.ending.await_lead()
            self._follow_lead()

    def _step_aside(self) -> None:
        """Only the loader or the optimizer has shown that there are no
        windows. The Trainer gets its own strategy back."""
        trainer = self.lightning_module.trainer
        self._fit.close()
        self._fit.enter_context(_followed(trainer, self.optimizers))
        if self.global_rank != 0:  # its folders will stand for the lead's
            self.global_rank = 0
            lightning.begin_new_version(trainer, [])
        lightning.keep_reduce(self)
        lightning.change_class(self, type(self).__bases__[-1])

    def prepare_lockstep(self, devices: list[torch.device]) -> None:
        self.parallel_devices = devices
        self._unnumbered: list[Any] = []  # loggers that choose their version
        self._fit = contextlib.ExitStack()  # is open during `fit`
        self._forget_training()
        if not _process.is_alone():
            trainers.check_policy("ebsp.lightning.Strategy")
            self._follow_lead()

    def _forget_training(self) -> None:
        self.__dict__.pop("_loop", None)
        self.__dict__.pop("_watched", None)
        self._run: TorchRun | None = None
        self._turns: Turns | None = None
        self._record = trainers.Record(self._describe, self._note_counts)
        self._totals: dict[str, Any] = {}  # see lightning.add_totals
        self._loader: Any = None  # that trains
        self._joined: Any = None
        self._has_begun = self._has_ended = False
        self._is_new = False  # Lightning has not yet looked at that loader
        self._unread: Any = None  # a loader whose last iteration is
        self._told: list[tuple[Any, int]] = []  # see _note_epochs

    @property
    def root_device(self) -> torch.device:
        return self.parallel_devices[0]

    @property
    def is_global_zero(self) -> bool:
        """Until it has joined, a replacement leaves the files to the others.
        """
        run = _process.current()
        if isinstance(run, TorchRun):
            return run.evaluates() or run.group.leads
        # In a tuner each worker saves a checkpoint of its own.
        return (_process.is_in_tuner() or _process.is_alone()
                or _process.leads())

    def _follow_lead(self) -> None:
        """The loggers of a worker that takes over begin a new version, or they
        would delete the old lead's logs."""
        # With is_global_zero the rest of the step would count as evaluation.
        leads = self._run.group.leads if self._run else self.is_global_zero
        rank = 0 if leads else max(_process.get_rank(), 1)
        takes_over = rank == 0 and self.global_rank != 0
        self.global_rank = rank
        lightning.set_rank(rank)
        if self._run and self._unnumbered and PACKAGE != "ebsp":
            self._run.group.keep_lead()  # a handover would split the logs
            if takes_over:
                self._run.group.warn("the new lead logs into the next version "
                                     "folder of each logger: look for the "
                                     "earlier steps in the version before")
        if takes_over:
            lightning.begin_new_version(self.lightning_module.trainer,
                                        self._unnumbered)

    # ---- the start ----

    def setup_environment(self) -> None:
        super().setup_environment()
        trainer = self.lightning_module.trainer
        if not _process.is_alone():
            lightning.check(trainer)
            self._unnumbered += lightning.find_unnumbered_loggers(trainer)
            lightning.wrap_prepare_data(trainer, _prepare_in_turn)
            if trainer.state.fn == "fit":
                self._fit.enter_context(trainings.of_trainer())
                self._fit.enter_context(
                    lightning.wrapped_tuners(trainer, self._tune))
                self._forget_training()

    def teardown(self) -> None:
        self._fit.close()
        super().teardown()

    def _tune(self, own: Any, *args: Any, **options: Any) -> Any:
        """A tuner takes its steps back, so each worker runs it alone. The run
        then has one training less, and can still be resumed."""
        global _has_tuned
        if self._run:
            raise Error("a tuner begins inside a training: run it before fit")
        _has_tuned = True
        _process.note_tuner(True)
        try:
            return own(*args, **options)
        finally:
            _process.note_tuner(False)

    def process_dataloader(self, dataloader: Any) -> Any:
        """Lightning may ask before it has the optimizers, so the run is joined
        only when the training begins or the first mini-batch is read."""
        module = self.lightning_module
        if _process.is_alone() or not module.trainer.training:
            return dataloader
        if self._is_new:
            raise Error("ebsp cuts one training loader at a time: combine the "
                        "data sets instead of their loaders")
        self._loader = dataloader = find_original(dataloader)
        if not (self._run or _process.is_in_tuner()) and following.is_due(
                can_test_cut=has_windows(module, self._count_batches())):
            self._step_aside()
            return dataloader
        self._is_new = True
        if self._run:
            self._joined = self._run.take_loader(dataloader)
        methods = {"__len__": lambda _: len(dataloader),
                   "__iter__": lambda _: self._begin_iteration()}
        if has_state(dataloader):
            methods["state_dict"] = lambda _: (
                dataloader if self._joined is None else self._joined
            ).state_dict()
        return make_proxy(dataloader, **methods)

    def _count_batches(self) -> int | None:
        return lightning.count_batches(self.lightning_module.trainer,
                                       self._loader)

    def _count_taken(self) -> int | None:
        """Lightning reads a loader without a length until that ends."""
        n_taken: int = self.lightning_module.trainer.num_training_batches
        return None if self._count_batches() is None else n_taken

    def _begin_iteration(self) -> Iterator[Any]:
        """Lightning begins a new loader twice, unless it is in its first
        epoch. Alone the first of these draws random numbers, too."""
        loader, run = self._loader, self._run
        if self._unread is loader and not (run and run.membership.state):
            if not getattr(loader, "persistent_workers", False):
                iter(loader)
            elif run and run.sources:
                run.sources.choose().draw_unread()
        self._unread, self._is_new = loader, False
        if not _process.is_in_tuner():
            self._note_epochs()
            return self._read(None)
        self._unread = None
        return self._read(iter(loader))

    def _note_epochs(self) -> None:
        """Alone, a loader with processes draws its order as soon as it is
        begun. In the first epoch Lightning has not called set_epoch by then,
        so the sampler still has the epoch of an earlier fit."""
        is_repeated = (self._run and self._run.membership.state
                       and self.lightning_module.trainer.current_epoch == 0)
        if not is_repeated:
            is_eager = getattr(self._loader, "num_workers", 0) > 0
            self._told = list_epochs(self._loader) if is_eager else []

    def _read(self, of_tuner: Iterator[Any] | None) -> Iterator[Any]:
        """Lightning begins a loader without a length before its loop. A
        newcomer begins it again when it has entered."""
        self._unread = None
        if _process.is_in_tuner():
            yield from self._loader if of_tuner is None else of_tuner
            return
        self._join()
        run = self._run
        if run and of_tuner is not None:
            run.group.doubt("after a tuner among the callbacks the samples "
                            "are shuffled as with another seed",
                            "call Tuner(trainer) before fit instead")
        for sampler, epoch in self._told:
            sampler.set_epoch(epoch)
        if self._has_begun or not run or _is_first_member(run):
            yield from (self._turns and self._turns.iterate(
                self._count_batches())) or self._joined

    def _read_choices(self) -> Choices:
        """Tuners may find other rates on other devices, and the lead's holds.
        """
        module = self.lightning_module
        found = {**choices.read_attributes(module.trainer, _CHOSEN),
                 **choices.read_floats(module.hparams),
                 **choices.read(module, self.optimizers)}
        return {name: x for name, x in found.items() if not (
            _has_tuned and name.startswith(("lr", "learning_rate")))}

    @names.for_training()
    def _join(self) -> None:
        if self._joined is not None:
            return
        if not self.optimizers:
            raise Error("the training loader is read before there is an "
                        "optimizer: return one from configure_optimizers, and "
                        "use estimated_stepping_batches there only with a "
                        "loader that has a length")
        parts = self.lightning_module, self.optimizers, self._loader
        if finding.is_asked():
            module = self.lightning_module
            if (trainers.begins_whole(module.trainer.accumulate_grad_batches)
                    and has_windows(module, self._count_batches())):
                finding.conclude(finding.WHOLE)
            self._joined = tensors.join(*parts, "mean", is_trainer=True)
            return
        self._run, self._loop, self._joined = trainers.join(
            *parts, self._record, self._read_choices())
        names.on_undo(self._forget_training)
        self._run.add_owners(self.lightning_module.trainer.callbacks)
        if self._run.sources:
            self._run.sources.expect_count(self._count_taken)
        self._turns = Turns(self.lightning_module, self._run,
                            super().training_step, super().backward)
        self._watched = MetricsWatch(self.lightning_module, self._run.group)
        self._run.collectives.require(functools.partial(
            lightning.is_in_mini_batch, self.lightning_module.trainer))
        if _is_first_member(self._run):
            _agree_on_folders(self.lightning_module.trainer, self._run.group)
        # Without a length Lightning reads ahead, to know the last mini-batch.
        self._run.passes.ahead.set_lag(int(self._count_batches() is None),
                                       is_fixed=True)

    @names.for_training()
    def on_train_start(self) -> None:
        if self._loader is None or _process.is_in_tuner():
            return
        self._join()
        self._has_begun = True
        trainer = self.lightning_module.trainer
        if self._run:
            lightning.wrap_epochs(
                trainer, functools.partial(self._begin_epoch, self._run),
                functools.partial(self._find_position, self._run),
                functools.partial(self._train_epoch, self._run))
            evaluation.leave_to_one(trainer, self._run.evaluation)
            lightning.keep_columns(trainer)
        else:  # the proof
            lightning.make_epoch_endless(trainer)

    # ---- epochs; these three replace methods of Lightning's loops ----

    def _describe(self) -> Any:
        return self._has_begun and lightning.describe(
            self.lightning_module.trainer)

    def _note_counts(self) -> Callable[[], None]:
        return lightning.note_counts(self.lightning_module.trainer)

    def _begin_epoch(self, run: TorchRun, own: Any) -> None:
        """A newcomer begins the run's epoch, with the hooks of its start."""
        trainer = self.lightning_module.trainer
        if self._loop.arrive() and self._record.taken:
            lightning.restore(trainer, self._record.taken)
            lightning.begin_epoch_again(trainer)
            if (trainer.reload_dataloaders_every_n_epochs > 1
                    and run.group.leads):
                run.group.judge(_abi.REPORT_UNCHECKED, "the lead worker has "
                                "made its loader anew when it went on from a "
                                "checkpoint")
            self._follow_lead()
        if run.over() or run.membership.state and trainer.fit_loop.done:
            raise StopIteration
        own()

    def _find_position(self, run: TorchRun, own: Any) -> None:
        """Then it goes to the run's place in this epoch."""
        own()
        trainer, record = self.lightning_module.trainer, self._record.taken
        self._totals, state = {}, run.membership.state
        if state and record and not state["final"]:
            lightning.restore(trainer, record)
            self._totals = record["totals"]
        if state and trainer.current_epoch == 0:  # else Lightning does it
            lightning.begin_loader(trainer)
        if trainer.max_steps > 0:
            trainers.tell_steps_left(
                run, trainer.max_steps - trainer.global_step)

    def _train_epoch(self, run: TorchRun, own: Any) -> None:
        loop = self.lightning_module.trainer.fit_loop
        while True:
            with contextlib.suppress(Left):
                own()
                break
            loop.on_advance_start()
        run.local.average()
        if run.over():
            raise StopIteration

    def on_train_end(self) -> None:
        if self._run:
            self._record.freeze()
            self._has_ended = True
            self._run.ending.take_lead_result()

    def save_checkpoint(self, *args: Any, **options: Any) -> None:
        if not _process.leads():
            trainers.note_skipped_save()
        super().save_checkpoint(*args, **options)

    def load_checkpoint(self, path: Any, *args: Any, **options: Any) -> Any:
        """Only the lead has written checkpoints, perhaps on another machine.
        """
        if (self._has_ended and not self.is_global_zero
                and not os.path.exists(path)):
            sys.exit()
        return super().load_checkpoint(path, *args, **options)

    # ---- steps ----

    def batch_to_device(self, batch: Any, *args: Any, **options: Any) -> Any:
        turns = self._turns
        if not (turns and self.lightning_module.trainer.training):
            return super().batch_to_device(batch, *args, **options)
        if not turns.is_idle:
            batch = super().batch_to_device(batch, *args, **options)
            turns.note_transfer(batch)
        return batch

    def training_step(self, *args: Any, **options: Any) -> Any:
        if not (self._run and self._turns):
            return super().training_step(*args, **options)
        self._follow_lead()
        module, ahead = self.lightning_module, self._run.passes.ahead
        if window := self._turns.window:
            return self._watched.watch(self._turns.training_step, window,
                                       *args)
        if (cut := ahead.find_newest()) is None:
            return super().training_step(*args, **options)
        try:
            with lightning.wrapped_log(module, functools.partial(
                    log_at_once, self._run.group, cut)):
                return self._watched.watch(super().training_step, *args,
                                           **options)
        finally:
            lightning.add_totals(module.trainer, self._totals)

    def backward(self, *args: Any, **options: Any) -> Any:
        module = self.lightning_module
        if self._turns and (window := self._turns.window):
            loss = self._turns.backward(window, *args)
            lightning.add_totals(module.trainer, self._totals)
            return loss
        accumulates = (module.automatic_optimization
                       and lightning.accumulates(module.trainer))
        with _process.no_sync() if accumulates else contextlib.nullcontext():
            return super().backward(*args, **options)

    def reduce(self, tensor: Any, group: Any = None,
               reduce_op: Any = "mean") -> Any:
        if not self._run:
            return tensor
        return self._run.gathers.reduce(tensor, reduce_op, "reduce()")

    def on_validation_start(self) -> None:
        if self._run:
            self._run.local.average()
            self._run.stopwatch.go_away()
            if self._has_begun:
                evaluation.announce(self.lightning_module.trainer,
                                    self._run.evaluation)


def _followed(trainer: Any, optimizers: Any) -> ContextManager[None]:
    """See following.followed."""
    lightning.set_rank(0)  # the drafts leave the files to the lead
    lightning.adapt_to_loop(trainer, _process.evaluates)
    return following.followed(optimizers)


def _is_first_member(run: TorchRun) -> bool:
    """Whether this worker has entered without taking a state."""
    return run.group.is_member and not run.membership.state


def _agree_on_folders(trainer: Any, group: Group) -> None:
    """The first members have each chosen the next version that was free."""
    folders = group.from_lead("Trainer.fit",
                              lambda: lightning.list_folders(trainer))
    lightning.take_folders(trainer, folders or [])


def _prepare_in_turn(prepare_data: Any) -> None:
    """Lightning promises prepare_data one process on each machine, because it
    downloads. Here each calls it, but one at a time."""
    with take_turn():
        prepare_data()


def join_fit(trainer: Any, module: Any) -> ContextManager[None]:
    """Returns the context in which an unchanged script calls `fit`."""
    strategy, package = trainer.strategy, lightning.find_package(trainer)
    if not isinstance(strategy, package.strategies.SingleDeviceStrategy):
        raise Error(f"the Trainer has a {type(strategy).__name__}, but a "
                    'worker has one device: give it strategy="auto" and '
                    "devices=1, or use `ebsp run --ddp`")
    if not isinstance(strategy, Strategy):
        following.prepare()
        if hasattr(module, "training_step") and following.is_due(
                can_test_cut=has_plain_steps(module)):
            return _followed(trainer, optimizers=())
        _claim.take()
        Strategy.take_over(strategy)
    return Strategy.fitting(strategy)
