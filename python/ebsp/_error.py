# SPDX-License-Identifier: Apache-2.0
"""The exceptions and warnings of this package."""
import os
import re
import sys
import warnings
from functools import lru_cache
from typing import NoReturn

# How PyTorch, the drivers, and libraries such as cuBLAS and cuDNN say it. The
# texts from the third line on have other causes, too, which a smaller share
# does not cure.
_NO_MEMORY = re.compile(
    r"out.?of.?(device.|host.)?memory|can't allocate memory"
    r"|alloc(ation)?.?failed|status_memory_error"
    r"|unable to find (an engine|a valid cudnn)|cudnn_status_not_supported\b"
    r"|cu(blas|dnn)_status_not_initialized|cusolverdncreate|nvml_success == ",
    re.IGNORECASE)
_OF_SHAPES = re.compile(r"size|shape|dim|len\b|length|\b\d-?d\b|index|batch"
                        r"|not iterable|more than 1", re.IGNORECASE)

# "ebsp", or the name under which _site/sitecustomize.py has loaded it.
PACKAGE = __name__.partition(".")[0]


class Error(RuntimeError):
    """ebsp cannot do what the script asks for. The message says why.

    In a training loop, let it end the script: the run shows the message, and
    this worker cannot go on by itself.

    Example:
        try:
            ebsp.load(model, "runs/train")
        except ebsp.Error as error:
            sys.exit(f"no trained model: {error}")
    """

    __module__ = "ebsp"


class Lost(Error):
    """The run is gone, or goes on without this worker.

    Any call that talks to the run may raise it, also `backward()` and a loop
    over the loader. The script may clean up, and should then end.

    Example:
        try:
            train()
        except ebsp.Lost:
            tracker.close()
            raise
    """

    __module__ = "ebsp"


@lru_cache(maxsize=None)
def warn(text: str) -> None:
    """Says, once, why the program may train otherwise than it does alone."""
    warnings.warn_explicit(text, UserWarning, "ebsp", 0)


def exit_now(status: int, line: str) -> NoReturn:
    """Ends the process with a last line. No script can catch this, and it sets
    the status even in a function of atexit, where an exception does not."""
    sys.stdout.flush()
    print(line, file=sys.stderr, flush=True)
    os._exit(status)


def is_out_of_memory(error: BaseException) -> bool:
    """A library may have raised an error of its own from the first one."""
    cause = error.__cause__
    return (isinstance(error, MemoryError)
            or bool(_NO_MEMORY.search(f"{type(error).__name__} {error}"))
            or cause is not None and is_out_of_memory(cause))


def get_gpu_advice() -> str:
    """It is empty if the agent hides no GPU of the host from this worker."""
    return os.getenv("EBSP_GPUS_ADVICE", "")


def is_about_shapes(error: BaseException) -> bool:
    """Whether the size of a share may explain it."""
    if isinstance(error, (Error, OSError)) or is_out_of_memory(error):
        return False
    return isinstance(error, AssertionError) or bool(
        _OF_SHAPES.search(str(error)))
