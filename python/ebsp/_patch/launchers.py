# SPDX-License-Identifier: Apache-2.0
"""torchrun and `accelerate launch` in the command of a run.

Each worker runs the command, so a launcher may start only one process that
trains. It still reads its own options and files, and may be anywhere in the
command.
"""
from __future__ import annotations

import os
import shlex
import socket
import sys
import traceback
from typing import Any, NoReturn

from .. import _turns
from .._command import uses_ebsp, is_this_process
from .names import Names, optional, wrap

_refusal = ""  # for a launcher of several processes, in case that they train


def list_names() -> list[Names]:
    return [optional("launch_agent prepare_simple_launcher_cmd_env "
                     "prepare_multi_gpu_env")]


def _is_rank() -> bool:
    return os.getenv("EBSP_HOOK") == "ddp" or "EBSP_PROOF_DDP" in os.environ


def _may_train() -> bool:
    return os.getenv("EBSP_HOOK") == "check" or _turns.is_before_join()


def _become(command: list[str], environment: Any) -> NoReturn:
    sys.stdout.flush()
    os.execvpe(command[0], command, environment)


def _note_many(n: int, as_ranks: list[str], as_workers: list[str]) -> None:
    """In a longer command the processes may only prepare data. So they run
    until a backward pass, or to their end if the command uses ebsp."""
    global _refusal
    _refusal = _refusal or (
        f"ebsp: the launcher asks for {n} processes in each worker. To train "
        "a script that also runs alone, or else with DDP, type:\n"
        f"  ebsp run -n {n} -p balance -- {shlex.join(as_workers)}\n"
        f"  ebsp run --ddp -n {n} -p balance -- {shlex.join(as_ranks)}")
    if is_this_process():
        sys.exit(_refusal)
    if not uses_ebsp():
        os.environ["EBSP_HOOK"] = "launched"


def _check_ranks(config: Any) -> None:
    """Their number decides how many samples a step has."""
    each, size = config.nproc_per_node, int(os.environ["WORLD_SIZE"])
    n = each * config.min_nodes
    fits = n <= size and (size <= each * config.max_nodes
                          or each in (1, int(os.environ["LOCAL_WORLD_SIZE"])))
    if not fits and "EBSP_PROOF_DDP" not in os.environ:
        sys.exit(f"ebsp: the launcher asks for {n} ranks, but the run has "
                 f"{size}: type `ebsp run --ddp -n {n}`, or give the launcher "
                 f"{size} processes")


def _launch(own: Any, config: Any, entry: Any, args: list[Any], *more: Any,
            **options: Any) -> Any:
    """`entry` is a program or a function."""
    if _is_rank():
        _check_ranks(config)
        args = [x.replace("${local_rank}", os.environ["LOCAL_RANK"])
                if isinstance(x, str) else x for x in args]
        if callable(entry):
            return {int(os.environ["RANK"]): entry(*args)}
        _become([entry, *args], os.environ)
    n = config.nproc_per_node * config.min_nodes
    if n > 1 and isinstance(entry, str) and _may_train():
        _note_many(n, _read_command(),
                   [entry, *(x for x in args if "${local_rank}" not in x)])
        if config.min_nodes > 1 and not uses_ebsp():
            sys.exit(_refusal)  # it would wait for the other nodes
    if config.min_nodes == 1 and config.rdzv_backend == "static":
        with socket.socket() as free:  # the workers of a host need one each
            free.bind(("127.0.0.1", 0))
            config.rdzv_endpoint = f"127.0.0.1:{free.getsockname()[1]}"
    try:
        return own(config, entry, args, *more, **options)
    except Exception:
        if not _refusal:
            raise
        traceback.print_exc()
        sys.exit(_refusal)


def _read_command() -> list[str]:
    if module := getattr(sys.modules["__main__"], "__spec__", None):
        return [sys.executable, "-m", module.name, *sys.argv[1:]]
    return sys.argv


def _share_gpus(listed: str) -> str:
    """The workers of a host divide them."""
    ids = listed.split(",")
    rank = int(os.getenv("EBSP_HOOK_LOCAL_RANK", "0"))
    n = int(os.getenv("EBSP_HOOK_LOCAL_WORKERS", "1")) or 1
    if len(ids) < n:
        print(f"ebsp: note: gpu_ids is {listed}, but this host has {n} "
              "workers: --gpu_ids=all lets ebsp choose", file=sys.stderr)
    return listed if _is_rank() else ",".join(ids[rank % len(ids)::n])


def _prepare_one(own: Any, args: Any) -> Any:
    if args.gpu_ids not in (None, "all"):
        args.gpu_ids = _share_gpus(str(args.gpu_ids))
    if _is_rank():  # the run has chosen the address of the ranks
        args.num_processes = args.num_machines = 1
    return own(args)


def _prepare_many(own: Any, args: Any) -> Any:
    """accelerate would go on to call torchrun, even for one process."""
    if _is_rank() or not _may_train():
        return own(args)
    if args.num_processes > 1:
        command = _read_command()
        end = -1 - len(args.training_script_args)
        kept = [x for x in command[:end]
                if x not in ("--multi_gpu", "--multi-gpu")]
        _note_many(args.num_processes, command,
                   [*kept, "--num_processes=1", *command[end:]])
    elif args.multi_gpu:
        module = sys.modules[own.__module__]
        _become(*module.prepare_simple_launcher_cmd_env(args))
    return own(args)


def install(module: Any) -> None:
    """_site/sitecustomize.py calls this with the module of a launcher, or with
    torch in one of several processes that a launcher has started."""
    if module.__name__ == "torch":
        wrap(module.autograd, "backward", lambda *_, **__: sys.exit(
            "ebsp: only one process of each worker may train"))
    if hasattr(module, "launch_agent"):
        wrap(module, "launch_agent", _launch)
    if hasattr(module, "prepare_simple_launcher_cmd_env"):
        wrap(module, "prepare_simple_launcher_cmd_env", _prepare_one)
    if hasattr(module, "prepare_multi_gpu_env"):
        wrap(module, "prepare_multi_gpu_env", _prepare_many)
