# SPDX-License-Identifier: Apache-2.0
"""Lets only the lead open trackers.

In any other worker the call that opens one is put off, and what the script
logs is dropped. The call is made when that worker first logs as the lead.
"""
from __future__ import annotations

import contextlib
import functools
import importlib
import os
import re
from typing import Any, Callable

from . import names

_Function = Callable[..., Any]
_Leads = Callable[[], bool]

_PUT_OFF = "ebsp_put_off"  # the attribute of an object that has its calls


def _wrap(owner: Any, name: str, wrapper: _Function) -> None:
    if name in vars(owner):
        with names.until(None):  # a join may import the module
            names.wrap(owner, name, wrapper)


class _Blank:
    """Takes the place of a tracker, and of all its parts."""

    def __getattr__(self, name: str) -> _Blank:
        if name.startswith("__"):
            raise AttributeError(name)
        return self

    def __call__(self, *args: Any, **options: Any) -> _Blank:
        return self

    def __setitem__(self, key: Any, value: Any) -> None:
        pass


def _put_off(owner: Any, name: str, args: Any, options: Any) -> None:
    vars(owner).setdefault(_PUT_OFF, []).append((name, args, options))


def _catch_up(owner: Any) -> None:
    for name, args, options in vars(owner).pop(_PUT_OFF, ()):
        getattr(owner, name)(*args, **options)


def _guard_accelerate(module: Any, leads: _Leads) -> None:
    def init(own: _Function, self: Any, *args: Any, **options: Any) -> None:
        if leads() and self.is_main_process:
            self.trackers = [x for x in self.trackers if type(x) is not _Blank]
            own(self, *args, **options)
            return
        _put_off(self, "init_trackers", args, options)
        self.trackers = [_Blank() for _ in self.log_with]
        if "wandb" in map(str, self.log_with):  # the script may call it, too
            wandb = importlib.import_module("wandb")
            if not wandb.run:
                wandb.init(mode="disabled")

    def log(own: _Function, self: Any, *args: Any, **options: Any) -> Any:
        if leads():
            _catch_up(self)
        if _PUT_OFF in vars(self):
            return _Blank()
        return own(self, *args, **options)

    _wrap(module.Accelerator, "init_trackers", init)
    _wrap(module.Accelerator, "log", log)
    _wrap(module.Accelerator, "get_tracker", log)


def _guard_loggers(module: Any, leads: _Leads) -> None:
    """A logger of Fabric or Lightning opens its tracker when it first logs."""
    def log(name: str, own: _Function, self: Any, /, *args: Any,
            **options: Any) -> None:
        if leads():
            _catch_up(self)
            own(self, *args, **options)
        elif name == "log_hyperparams":
            _put_off(self, name, args, options)

    def derive(kind: Any, /, **options: Any) -> None:
        super(module.Logger, kind).__init_subclass__(**options)
        for name in "log_hyperparams", "log_metrics":
            _wrap(kind, name, functools.partial(log, name))

    module.Logger.__init_subclass__ = classmethod(derive)


class _Events:
    """Takes the place of the EventFileWriter inside a SummaryWriter."""

    def __init__(self, leads: _Leads, make: _Function, folder: str) -> None:
        self._leads, self._make, self._folder = leads, make, folder
        self._writer: Any = None
        if leads():
            self._writer = make()
        elif "://" not in folder:  # a script may save its model there
            os.makedirs(folder, exist_ok=True)

    def get_logdir(self) -> str:
        return self._folder

    def add_event(self, event: Any) -> None:
        if self._leads():
            self._writer = self._writer or self._make()
            self._writer.add_event(event)

    def __getattr__(self, name: str) -> Any:
        return getattr(vars(self).get("_writer") or _Blank(), name)


def _guard_tensorboard(module: Any, leads: _Leads) -> None:
    def make(own: _Function, logdir: Any, *args: Any, **options: Any) -> Any:
        return _Events(leads, lambda: own(logdir, *args, **options),
                       str(logdir))

    _wrap(module, "EventFileWriter", make)


def _guard_wandb(wandb: Any, leads: _Leads) -> None:
    """A disabled run still has the configuration, which scripts read. It has
    no artifacts, so a worker that asks for one gets a real run."""
    def init(own: _Function, *args: Any, **options: Any) -> Any:
        def use(name: str, *values: Any, **words: Any) -> Any:
            if name == "log" and not leads():
                return log(*values, **words)
            if not opened:
                opened.append(begin(own, *args, **options))
                # The script may hold the disabled run.
                run.__class__, run.__dict__ = type(opened[0]), vars(opened[0])
            return getattr(opened[0], name)(*values, **words)

        if leads() or options.get("mode") == "disabled":
            return begin(own, *args, **options)
        run = own(*args, **{**options, "mode": "disabled"})
        log = run.log
        opened: list[Any] = []
        for name in "log", "use_artifact":
            for owner in run, wandb:
                setattr(owner, name, functools.partial(use, name))
        return run

    def begin(own: _Function, *args: Any, **options: Any) -> Any:
        if getattr(getattr(wandb, "run", None), "disabled", False):
            wandb.run.finish()
        return own(*args, **options)

    _wrap(wandb, "init", init)


def _guard_mlflow(mlflow: Any, leads: _Leads) -> None:
    """A worker that looks into its run, as for the id, gets a real one."""
    calls: list[tuple[str, _Function]] = []  # that are put off
    find_run = mlflow.active_run

    def catch_up() -> None:
        due, calls[:] = calls[:], []
        for _, function in due:
            function()

    class Run(contextlib.ExitStack):
        def __getattr__(self, name: str) -> Any:
            catch_up()
            return getattr(find_run(), name)

    def call(name: str, own: _Function, /, *args: Any, **options: Any) -> Any:
        if name == "end_run":
            while calls and calls.pop()[0] != "start_run":
                pass
        elif leads() or name == "active_run" or find_run():
            catch_up()
        else:
            if not re.match("log_(?!param)", name):
                calls.append((name, lambda: own(*args, **options)))
            run = Run()
            run.callback(mlflow.end_run)
            return run
        return own(*args, **options)

    for name in list(vars(mlflow)):
        if re.match("log_|set_tag|(start|end|active)_run", name):
            _wrap(mlflow, name, functools.partial(call, name))


# By the last part of the module's name.
_GUARDS = {"accelerator": _guard_accelerate, "logger": _guard_loggers,
           "writer": _guard_tensorboard, "wandb": _guard_wandb,
           "mlflow": _guard_mlflow}


def guard(module: Any, leads: _Leads) -> None:
    """The module has just been imported."""
    _GUARDS[module.__name__.rpartition(".")[2]](module, leads)
