# SPDX-License-Identifier: Apache-2.0
"""The store through which the ranks find each other.

Under torchrun the agent serves it, so it outlives each process of a rank, and
several of these can open a process group. Here the first process of rank 0
that imports PyTorch forks a server, which the worker ends with the program.
"""
from __future__ import annotations

import errno
import os
import signal
import socket
from typing import Any, Callable, NoReturn

import torch.distributed as dist

from .._error import Error
from .._patch import ddp

_IS_SERVED = "TORCHELASTIC_USE_AGENT_STORE"
_PORT = os.environ.get("MASTER_PORT")  # a script may choose another later
_READY = b"ready"


def serve() -> None:
    """Comes before the script has started any thread or device of PyTorch."""
    if not (_PORT and os.environ.get(_IS_SERVED) == "True"
            and os.environ.get("EBSP_RANK") == "0" and dist.is_available()):
        return
    with socket.socket(socket.AF_UNIX) as lock:  # which the server keeps
        run = os.environ.get("TORCHELASTIC_RUN_ID")
        try:
            lock.bind(f"\0ebsp-store-{run}-{_PORT}")
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
            return
        answer = _fork_server(int(_PORT), lock.fileno())
    if answer != _READY:
        raise Error(f"cannot serve the ranks' store on port {_PORT} (--env "
                    f"MASTER_PORT=N chooses another): {answer.decode()}")


def _fork_server(port: int, lock: int) -> bytes:
    """The server is a grandchild, so that the script never waits for it."""
    reader, writer = os.pipe()
    if not (child := os.fork()):
        try:
            if not os.fork():
                _run_server(port, lock, writer)
        finally:
            os._exit(0)
    os.close(writer)
    os.waitpid(child, 0)
    with open(reader, "rb") as pipe:
        return pipe.read()


def _run_server(port: int, lock: int, writer: int) -> NoReturn:
    """It lets go of the script's files, whose readers wait for their end."""
    nothing = os.open(os.devnull, os.O_RDWR)
    for fd in set(map(int, os.listdir("/proc/self/fd"))) - {lock, writer}:
        os.dup2(nothing, fd)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    del os.environ[_IS_SERVED]  # or PyTorch would overlook a port in use
    with open(writer, "wb") as pipe:
        try:
            server = ddp.open_store(dist.TCPStore, "127.0.0.1", port,
                                    is_master=True, wait_for_workers=False)
        except RuntimeError as error:
            pipe.write(str(error).partition("\n")[0].encode())
            raise
        pipe.write(_READY)
    while True:
        signal.pause()
        assert server


def connect(own: Callable[..., Any], host: str, port: int, rank: int,
            size: int, *args: Any, **options: Any) -> Any:
    """Wraps the function that gives a new process group its store. Each group
    gets keys of its own, or a fast rank would read the address that a slow one
    has had in an earlier group. On another port rank 0 serves by itself."""
    is_served = os.environ.get(_IS_SERVED) == "True"
    if is_served and str(port) == _PORT:
        os.environ["MASTER_ADDR"] = host  # newer PyTorch compares the two
        store = own(host, port, rank, size, *args, **options)
        n = store.add(f"groups/{size}/{rank}", 1)
        return dist.PrefixStore(f"group/{size}/{n}", store)
    if is_served:
        os.environ[_IS_SERVED] = "False"
    return own(host, port, rank, size, *args, **options)
