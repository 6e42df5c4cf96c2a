# SPDX-License-Identifier: Apache-2.0
"""The run that this process has joined, and the calls that refer to it."""
from __future__ import annotations

import atexit
import contextlib
import operator
import os
import sys
import threading
import time
from typing import (Any, ContextManager, Iterable, Sequence, SupportsFloat,
                    TypeVar)

from . import _abi, _advice
from ._client import exits
from ._client.client import Client, Entry
from ._error import PACKAGE, Error, get_gpu_advice
from ._host.findings import tell_versions
from ._interface import Grouped, Run
from ._script import digest_code, digest_sources, mentions_rank

_T = TypeVar("_T")

_run: Run | None = None
_client: Client | None = None
_has_led: bool | None = None  # in the last training that has ended
_is_in_trainer = _has_had_trainer = False
_is_in_followed_trainer = False  # which has joined like a plain loop
_is_in_tuner = False  # which each worker runs alone
_has_told_rank = False
_join_ns = 0  # see begin_join
_n_trainings = 0  # that this process has joined
_has_only_journals = True  # of the trainings that have ended


def is_alone() -> bool:
    return not os.environ.get("EBSP_WORKER")


def get_rank() -> int:
    return 0 if is_alone() else int(os.environ["EBSP_RANK"])


def begin_join() -> None:
    """From now on the script waits for ebsp. Only the first call counts."""
    global _join_ns
    _join_ns = _join_ns or time.monotonic_ns()


def time_join() -> int:
    """The nanoseconds since then, or 0."""
    return _join_ns and time.monotonic_ns() - _join_ns


def has_told_rank() -> bool:
    """Whether the script has called `rank`. It may then leave something to one
    worker, such as saving, which no other would do in its place."""
    return _has_told_rank


def tells_workers_apart() -> bool:
    """Whether the script has asked for its rank, or may yet. Such a script may
    let its workers wait for each other's files."""
    return _has_told_rank or mentions_rank()


def leads() -> bool:
    """Whether this worker is the lead of a run in lockstep. Before the join
    that is worker 0, unless it is a replacement."""
    if group := getattr(_run, "group", None):
        return bool(group.leads)
    if _has_led is not None:
        return _has_led
    return get_rank() == 0 and not is_replacement()


def is_replacement() -> bool:
    """Whether this rank has had an earlier process."""
    return os.getenv("EBSP_RESTARTS", "0") != "0"


def is_resumed() -> bool:
    return os.getenv("EBSP_RESUMED") == "1"


def is_trial() -> bool:
    """Whether this run is the short one of `ebsp check`."""
    return os.getenv("EBSP_HOOK_TRIAL") == "1"


def find_run_directory() -> str | None:
    """A worker on another host may be unable to reach it."""
    inode, _, run = os.getenv("EBSP_HOOK_RUN", "").partition(" ")
    with contextlib.suppress(OSError):
        if str(os.stat(run).st_ino) == inode:
            return run
    return None


def count_run_tensors() -> int:
    """Those of the training that this process joins late, or else 0."""
    return 0 if has_left_training() else int(
        os.getenv("EBSP_HOOK_TENSORS", "0"))


def await_lead() -> None:
    """Lets the lead of a run in lockstep go first, outside of the loop."""
    if threading.current_thread() is threading.main_thread():
        with contextlib.suppress(Error):  # a forked child cannot call the run
            getattr(_run, "await_lead", lambda: None)()


def is_lockstep() -> bool:
    """Whether the policy divides mini-batches, instead of dealing them."""
    return bool(os.environ.get("EBSP_LOCKSTEP"))


def get_policy() -> str:
    """The name of the run's policy, without its options."""
    return os.environ.get("EBSP_POLICY", "").partition(":")[0]


def get_batch_norm() -> str:
    """The option --batch-norm of the run: "auto", "sync" or "local"."""
    return os.environ.get("EBSP_BATCH_NORM", "auto")


def get_mini_batches() -> str:
    """The option --mini-batches of the run: "auto", "whole", "cut" or "split".
    Only an unchanged script tells the last from the first."""
    option = os.environ.get("EBSP_MINI_BATCHES", "auto")
    return "split" if option == "auto" and _is_in_followed_trainer else option


def has_chosen_way() -> bool:
    """Whether the run had a value for --mini-batches when this process began.
    """
    return os.environ.get("EBSP_MINI_BATCHES", "auto") != "auto"


def may_choose_split() -> bool:
    """Whether the options let the run go over to split calls."""
    return not (has_chosen_way() or has_limits() or expects_local_steps())


def splits_next_training() -> bool:
    """The run may have begun to split calls only in a later training. A
    trainer repeats the earlier ones in the way in which it has made them."""
    return get_mini_batches() == "split" and _n_trainings >= int(
        os.getenv("EBSP_HOOK_SPLIT_FROM", "0"))


def repeats_exactly() -> bool:
    """Whether a new process would have this script's variables, too. A
    training without a journal is only found finished."""
    return _has_only_journals


def has_limits() -> bool:
    """Whether the user has limited the share of any worker."""
    return os.environ.get("EBSP_LIMITED") == "1"


def is_near() -> bool:
    """Whether no link, real or emulated, leads to the coordinator."""
    return os.environ.get("EBSP_NEAR") == "1"


def is_slowed() -> bool:
    """Whether the agent emulates a slower machine, by delaying each call."""
    return os.environ.get("EBSP_HOOK_SLOWED") == "1"


def expects_local_steps() -> bool:
    """Whether it was known at the start that the policy orders local steps in
    lockstep. `auto` decides that only later."""
    return os.environ.get("EBSP_LOCAL_STEPS") == "1"


def positive(name: str, value: int) -> int:
    if operator.index(value) < 1:
        raise Error(f"{name}={value}: expected at least 1")
    return operator.index(value)


def check_reduction(reduction: str) -> None:
    if reduction not in ("mean", "sum"):
        raise Error(f'reduction="{reduction}": expected "mean" or "sum"')


def connect(entries: Sequence[Entry], epochs: int | None,
            **start: Any) -> Client:
    global _client
    if _run is not None:
        raise Error(f"process {os.getpid()} has joined already")
    if not any(entry.kind == _abi.TENSOR_TRAINED for entry in entries):
        raise Error("the model has no parameter to train")
    if epochs is not None:
        start["epochs"] = positive("epochs", epochs)
    if _client and has_left_training():
        # The progress counts the samples of all trainings, so its end is not
        # known. A file that was edited since it was loaded is no difference.
        start.update(epochs=0, code=_client.start.code,
                     sources=_client.described["sources"])
        _client.open(entries, **start)
    else:
        tell_versions()
        _client = Client(entries, code=digest_code(), sources=digest_sources(),
                         **start)
    return _client


def enter(run: Run) -> None:
    """From now on the functions of this module refer to `run`."""
    global _run, _n_trainings
    _run = run
    _n_trainings += 1
    _advice.note_join()
    os.environ.pop("EBSP_HOOK", None)  # so that no child joins by itself
    atexit.unregister(_leave)
    atexit.register(_leave, run, os.getpid())


def leave_training(leads: bool, has_journal: bool) -> None:
    """Until the next training the process has no run."""
    global _run, _has_led, _has_only_journals
    _run, _has_led = None, leads
    _has_only_journals &= has_journal
    atexit.unregister(_leave)


def note_trainer(is_at_work: bool) -> None:
    global _is_in_trainer, _has_had_trainer
    _is_in_trainer, _has_had_trainer = is_at_work, True


def has_had_trainer() -> bool:
    return _has_had_trainer


def is_in_trainer() -> bool:
    return _is_in_trainer


def note_followed_trainer(is_at_work: bool) -> None:
    global _is_in_followed_trainer
    _is_in_followed_trainer = is_at_work


def is_in_followed_trainer() -> bool:
    return _is_in_followed_trainer


def note_tuner(is_at_work: bool) -> None:
    global _is_in_tuner
    _is_in_tuner = is_at_work


def is_in_tuner() -> bool:
    return _is_in_tuner


def has_left_training() -> bool:
    return _has_led is not None


def current() -> Run | None:
    return _run


def _leave(run: Run, pid: int) -> None:
    if os.getpid() == pid:  # and not a process of a loader
        exits.flush_files()
        run.leave(exits.find_failure())


def _advise_at_exit(pid: int) -> None:
    """A script may fail before it has joined. The run then shows only its last
    line, so that repeats the error. If the package is loaded under two names,
    the script's one speaks."""
    error = exits.find_failure()
    if error and os.getpid() == pid and (PACKAGE == "ebsp"
                                         or "ebsp" not in sys.modules):
        if advice := _advice.for_failure(
                error, not _run and workers() > 1,
                not _run and (is_resumed() or is_replacement())):
            print(f"{type(error).__name__}: {error}; {advice}",
                  file=sys.stderr)
        elif not _client and get_gpu_advice():
            # The run shows such a line once. A script may have silenced warn.
            print(f"ebsp:0: UserWarning: {get_gpu_advice()}", file=sys.stderr)


def rank() -> int:
    """Returns the number of this worker, from 0.

    To choose the worker that saves, use `evaluates` instead, because worker 0
    may be lost or slow. Once a script has asked for its rank, a slow worker 0
    no longer hands evaluating and saving over to a faster one.

    Caller: any worker, also before `join`.
    Policies: all.
    Without `ebsp run`: returns 0.

    Example:
        log = open(f"worker-{ebsp.rank()}.log", "w")
    """
    global _has_told_rank
    _has_told_rank = True
    return get_rank()


def workers() -> int:
    """Returns the number of workers that the run has begun with.

    The number stays the same when workers are lost or added. Under balance and
    auto, do not divide the data or the batch size by it: ebsp does that.

    Caller: any worker, also before `join`.
    Policies: all.
    Without `ebsp run`: returns 1.

    Example:
        own_files = files[ebsp.rank()::ebsp.workers()]  # under bsp
    """
    return 1 if is_alone() else int(os.environ["EBSP_WORKERS"])


def over() -> bool:
    """Returns whether the run has ended, so that a loop without an end of its
    own can stop.

    Caller: any worker, also before `join`.
    Policies: all.
    Without `ebsp run`: returns False, so the loop needs another end there.

    Example:
        while not ebsp.over():
            train_one_step()
    """
    return _run is not None and _run.over()


def evaluates() -> bool:
    """Returns whether this worker should evaluate and save now.

    It is true in one worker only. So put everything that writes a file under
    it, but no call that all workers must make, such as `sum` or `mean`.

    Caller: any worker, also before `join`.
    Policies: all. Under balance and auto it is true in the lead, which is
        worker 0 until that is lost or too slow. Under the others it is true in
        the worker with the lowest rank, if the model has changed or the last
        epoch has ended.
    Without `ebsp run`: returns True.

    Example:
        if ebsp.evaluates():
            torch.save(model.state_dict(), "model.pt")
    """
    if _run:
        return _run.evaluates()
    return get_rank() == 0 if _has_led is None else _has_led


def tell(**numbers: SupportsFloat) -> None:
    """Reports numbers to the run, for its summary, its events and TensorBoard.

    The run knows the names test_accuracy (from 0 to 1), test_loss and
    train_loss. It records a number with any other name, too.

    Caller: any worker, after `join`; for a test result, the one that
        evaluates.
    Policies: all.
    Without `ebsp run`: does nothing.

    Example:
        if ebsp.evaluates():
            ebsp.tell(test_accuracy=accuracy(model))
    """
    if run := _joined("tell"):
        run.tell({name: float(x) for name, x in numbers.items()})


def step() -> None:
    """Ends a step of a script that has joined without an optimizer.

    Call it after each update of the model. With NumPy it averages how far the
    workers have moved their arrays, unless `combine` has given them one
    gradient. If `join` was given an optimizer, leave this call out.

    Caller: all workers, after each of their updates.
    Policies: all. Under those other than balance and auto it averages the
        movements for PyTorch, too.
    Without `ebsp run`: does nothing.

    Example:
        for i in batches:
            w -= 0.1 * gradient(w, x[i])
            ebsp.step()
    """
    if run := _joined("step"):
        run.step()


def epoch() -> int:
    """Returns the epoch that the run is in, from 0.

    A worker that is replaced, added or resumed runs the script from its
    beginning, and finds the epochs that are done empty. If the script calls
    this before its first loop over the loader, the loader begins with the
    returned epoch instead.

    Caller: any worker, after `join`.
    Policies: all.
    Without `ebsp run`: returns 0.

    Example:
        for epoch in range(ebsp.epoch(), 10):
            train_one_epoch()
    """
    return run.epoch() if (run := _joined("epoch")) else 0


def steps() -> int:
    """Returns the number of steps that the run has taken.

    Begin a count of steps with it, so that a worker that is replaced, added or
    resumed counts like the others.

    Caller: any worker, after `join`.
    Policies: all. Under those other than balance and auto it counts the steps
        of a worker of average speed.
    Without `ebsp run`: returns 0.

    Example:
        for step in range(ebsp.steps(), 1000):
            train_one_step()
    """
    return run.steps() if (run := _joined("steps")) else 0


def position() -> int:
    """Returns how many mini-batches of this epoch are done.

    Begin a count of mini-batches with it, so that a worker that enters in the
    middle of an epoch counts like the others.

    Caller: any worker, after `join`.
    Policies: balance and auto. Under the others it returns 0.
    Without `ebsp run`: returns 0.

    Example:
        for i, (x, y) in enumerate(loader, ebsp.position()):
            train_on(x, y)
    """
    return run.position() if (run := _joined("position")) else 0


def weigh(n: SupportsFloat) -> None:
    """Says that the loss of the next backward pass is a mean over `n` things,
    such as tokens, and not over its samples.

    `n` counts them in this worker's own samples. The workers' gradients are
    then weighed by these numbers. Under balance and auto, PyTorch's
    cross_entropy does not need this call.

    Caller: all workers, before each backward pass.
    Policies: all.
    Without `ebsp run`: does nothing.

    Example:
        ebsp.weigh(mask.sum())
        ((losses * mask).sum() / mask.sum()).backward()
    """
    if run := _joined("weigh"):
        run.weigh(float(n))


def sum(x: _T) -> _T:
    """Returns the sum of `x` over the workers.

    A worker sees only its share of each mini-batch, so use this for the totals
    of an epoch. `x` is a number, a tensor or an array, or a list or dictionary
    of these. Inside the loop over a window (see `windows`) it returns `x`, so
    call it after that loop.

    Caller: all workers, at the same place of the script. So never call it
        under `if ebsp.evaluates():`.
    Policies: balance and auto. Under the others it raises Error.
    Without `ebsp run`: returns `x`.

    Example:
        accuracy = ebsp.sum(n_correct) / len(loader.dataset)
    """
    return run.sum(x) if (run := _joined("sum")) else x


def mean(x: _T) -> _T:
    """Returns the mean of `x` over the workers, each weighed by its samples
    since the last call.

    Use it for a loss that you log, or that decides about a step or a learning
    rate. `x` is a number, a tensor or an array, or a list or dictionary of
    these. Under balance and auto it returns `x` inside the loop over a window
    (see `windows`), so call it after that loop.

    The size of a share varies. So over several steps `x` must be a mean over
    this worker's samples, and not over its mini-batches.

    Caller: all workers, at the same place of the script. So never call it
        under `if ebsp.evaluates():`.
    Policies: all. It is exact under balance, auto and bsp. Under the others it
        takes each worker's latest value of this epoch.
    Without `ebsp run`: returns `x`.

    Example:
        for x, y in loader:
            total += train_on(x, y) * len(x)
            n_samples += len(x)
        plateau.step(ebsp.mean(total / n_samples))
    """
    return run.mean(x) if (run := _joined("mean")) else x


def gather(x: _T) -> _T:
    """Returns the rows of `x` from all workers, in the order of the whole
    mini-batch.

    Gradients flow through it, so a loss that compares samples with each other
    gives the gradient of the script alone. `x` is a tensor or an array, or a
    list or dictionary of these. Only the first dimension may differ between
    the workers. Outside of the training loop, and where this worker has a
    whole mini-batch, it returns `x`.

    Caller: all workers, at the same place of the script.
    Policies: balance and auto. Under the others, and with local steps, it
        returns `x`.
    Without `ebsp run`: returns `x`.

    Example:
        a, b = ebsp.gather((image_net(image), text_net(text)))
        loss = F.cross_entropy(a @ b.T, torch.arange(len(a), device=a.device))
    """
    return run.gather(x) if (run := _joined("gather")) else x


def share(rows: _T) -> _T:
    """Returns this worker's part of a mini-batch that the script draws itself,
    without a DataLoader.

    `rows` is a count, a tensor, an array or a list. All workers get parts of
    the rows that the lead has passed, so their own random numbers do not
    matter. Under torch.no_grad() it returns `rows`, for an evaluation.

    Caller: all workers, at the same place of the script.
    Policies: balance and auto. Under the others it raises Error.
    Without `ebsp run`: returns `rows`.

    Example:
        ix = ebsp.share(torch.randint(len(x), (64,)))
        F.cross_entropy(model(x[ix]), y[ix]).backward()
    """
    return run.share(rows) if (run := _joined("share")) else rows


def no_sync() -> ContextManager[None]:
    """Returns a context in which backward passes only accumulate their
    gradients, and do not all-reduce them.

    The last pass before a step must be outside of it. On GPUs `windows` is
    usually faster.

    Caller: all workers, around the same passes.
    Policies: balance and auto. The others all-reduce only in a step anyway, so
        there it does nothing.
    Without `ebsp run`: does nothing.

    Example:
        with ebsp.no_sync():
            loss(first_batch).backward()
        loss(second_batch).backward()
        opt.step()
    """
    run = _joined("no_sync")
    return run.no_sync() if run else contextlib.nullcontext()


def windows(loader: Iterable[Any], size: int) -> Grouped:
    """Groups the mini-batches of the joined loader into accumulation windows,
    `size` for each step.

    Each worker gets whole mini-batches of a window, and a fast worker gets
    more than a slow one. When the inner loop ends, every worker has the
    gradient of the whole window, for any loss. `len(window)` counts the
    mini-batches of all workers.

    Pass the loader itself, and put tqdm or enumerate around the result. Read
    each window once and to its end, and step after that.

    Caller: all workers, with the same `size`.
    Policies: balance and auto. Under the others a window is a list of this
        worker's own mini-batches.
    Without `ebsp run`: a window is a list of mini-batches.

    Example:
        for window in ebsp.windows(loader, 14):
            opt.zero_grad()
            for x, y in window:
                (loss(model(x), y) / len(window)).backward()
            opt.step()
    """
    size, run = positive("size", size), _joined("windows")
    return run.windows(loader, size) if run else Grouped(loader, size)


def _joined(call: str) -> Run | None:
    if _run is None and not (is_alone() or _is_in_tuner):
        raise Error(f"ebsp.{call} comes after ebsp.join")
    return _run


if not is_alone():
    exits.watch()
    atexit.register(_advise_at_exit, os.getpid())
