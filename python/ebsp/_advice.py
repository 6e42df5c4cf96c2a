# SPDX-License-Identifier: Apache-2.0
"""What a user can do about a loss that a cut changes, and about a file that
the workers share. The advice depends on the tool that the script trains with.
A run and `ebsp check` give the same."""
from __future__ import annotations

import re
import sys
import traceback
from typing import NamedTuple

from ._client.whereabouts import name_error
from ._error import PACKAGE, Error, is_out_of_memory
from ._host.findings import has_own_files
from ._script import get_module

ACCUMULATE = ("raise gradient_accumulation_steps or accumulate_grad_batches "
              "to the number of workers")
WINDOWS = ("use `ebsp.windows(loader, N)`, or `--mini-batches whole` with "
           "accelerator.accumulate")
UNCOUPLE = ("set router_aux_loss_coef and entropy_coef to 0, and use another "
            "loss_type than bnpo")
EQUAL_SHARES = "use -p bsp, under which the ranks keep equal shares"
# Either shows whole mini-batches to an unchanged loop. The first is exact even
# where skipped passes are not, and the second is faster with accumulation.
SPLIT = "run with `--mini-batches split` and without --max-batch"
UNCUT = "run without --max-batch and `--mini-batches cut`"
OWN_RESUME = "start a new run with the program's own option to resume"
ENDED_IN_REPLAY = ("ebsp: the script has ended while it repeated the finished "
                   f"steps, as by an early stop: {OWN_RESUME}")


class _Tool(NamedTuple):
    guard: str  # a condition that holds only in the lead
    lines: str  # with which a script joins
    parts: str = ""  # where a trainer gets what it passes to ebsp.join


_LOOP = ("`import ebsp.torch as ebsp` and "
         "`loader = ebsp.join(model, opt, loader)`")
_OWN_LOOP = _Tool("ebsp.evaluates()", _LOOP)
_NOT_JOINED = _Tool('os.getenv("EBSP_RANK", "0") == "0"', _LOOP)
# By the modules from which a script joins.
_TOOLS = {
    "_integrations.hugging_face.adapter": _Tool(
        "trainer.is_world_process_zero()",
        "`import ebsp.transformers as ebsp` and `ebsp.join(trainer)`",
        "its model and its one optimizer"),
    "_integrations.lightning.strategy": _Tool(
        "trainer.is_global_zero", "`import ebsp.lightning` and "
        "`Trainer(strategy=ebsp.lightning.Strategy())`",
        "its module and all that configure_optimizers returns"),
    **dict.fromkeys(("_auto.fabric", "fabric.plugins"), _Tool(
        "fabric.is_global_zero", f"{_LOOP} before fabric.setup")),
    **dict.fromkeys(
        ("_auto.accelerate", "accelerate.accelerator"),
        _Tool("accelerator.is_main_process",
              f"{_LOOP} after accelerator.prepare"))}
_CALL = re.compile(r"\bebsp\.(?!load)[a-z]")
# How Python and libraries say that a file is in the way, or is missing.
_EXISTS = re.compile(r"(?i)FileExists|already (exist|present)|not empty")
_IS_LOCKED = re.compile("unable to lock|is locked")
_IS_MISSING = re.compile(r"(?i)FileNotFound|no such file|no file named|"
                         r"can't find '|not a local folder")

_tool = _NOT_JOINED


def note_join() -> None:
    """The calls that have led to the join show the script's tool."""
    global _tool
    callers = " ".join(get_module(frame)
                       for frame, _ in traceback.walk_stack(sys._getframe()))
    _tool = next((tool for module, tool in _TOOLS.items()
                  if module in callers), _OWN_LOOP)


def is_unchanged() -> bool:
    """Such a script has no function of ebsp, and may be an installed tool."""
    return PACKAGE != "ebsp"


def is_unchanged_loop() -> bool:
    return is_unchanged() and not _tool.parts


def fit_loop(advice: str) -> str:
    """The advice about a loss, or what an unchanged loop can do instead."""
    return SPLIT if is_unchanged() and _CALL.search(advice) else advice


def complete_advice(text: str) -> str | None:
    """What else this script needs, if a message names a function of ebsp,
    and no remedy that works without one."""
    if _tool is _NOT_JOINED or re.search("import ebsp|-batches split", text):
        return None
    if _tool.parts and re.search(r"(to|before) ebsp\.join", text):
        return f"a trainer calls ebsp.join itself, with {_tool.parts}"
    if PACKAGE != "ebsp" and _CALL.search(text):
        return (f"for a function of ebsp use -p balance, {_tool.lines}, "
                "because with that import a script no longer joins by itself")
    return None


def leave_to_lead() -> str:
    """In a library such as ignite, one line of the script trains and saves."""
    return (f"put this line under `if {_tool.guard}:` (if it also trains, "
            "only its saving)")


def _quote(error: BaseException) -> str:
    return " ".join(f"{type(x).__name__} {x}"
                    for x in (error, error.__cause__ or error.__context__))


def explain_clash(error: BaseException) -> str | None:
    """None unless another worker's use of a file may explain the error. If
    a host lacks a file, the run looks for that on the user's machine."""
    text = _quote(error)
    if _EXISTS.search(text):
        remedy = ("let it accept what exists, as os.makedirs does with "
                  "exist_ok=True")
    elif _IS_LOCKED.search(text):
        remedy = leave_to_lead()
    elif _IS_MISSING.search(text) and not has_own_files():
        remedy = ("let every worker make the file, or use it only under "
                  f"`if {_tool.guard}:`")
    else:
        return None
    return (f"{name_error(error)}: all workers run this line, so they may "
            f"clash over a file; if the script works alone, {remedy}")


def for_failure(error: BaseException, may_clash: bool,
                starts_again: bool) -> str | None:
    """The flags are true only before the join. `starts_again` is for a resumed
    run, and for the replacement of a lost worker."""
    if isinstance(error, Error):
        return complete_advice(str(error))
    if starts_again and _EXISTS.search(_quote(error)):
        return ("the script has started again, and refuses the files of this "
                f"run: let it accept them, or {OWN_RESUME}")
    if may_clash and PACKAGE != "ebsp" and is_out_of_memory(error):
        return ("if a whole mini-batch is too large for this worker, run with "
                "--mini-batches cut")
    return explain_clash(error) if may_clash else None
