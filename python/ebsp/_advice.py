# SPDX-License-Identifier: Apache-2.0
"""What a user can do about a loss that a cut changes. A run and `ebsp check`
give the same advice, which depends on the tool that the script trains with."""
from __future__ import annotations

from ._error import PACKAGE

ACCUMULATE = ("give the workers whole mini-batches, several for each step: "
              "set gradient_accumulation_steps of the Trainer or "
              "accumulate_grad_batches of Lightning to at least the number of "
              "workers, without `--mini-batches cut`")
WINDOWS = ("give the workers whole mini-batches, several for each step, with "
           "`for window in ebsp.windows(loader, N):`; a loop under "
           "accelerator.accumulate needs only `--mini-batches whole`")
UNCOUPLE = ("this trainer cannot take whole mini-batches, so set "
            "router_aux_loss_coef and entropy_coef to 0, and choose another "
            "loss_type than bnpo")
WEIGH = ("call `ebsp.weigh(n)` before backward(), with the number that the "
         "loss divides by")
SUM = 'write `ebsp.join(..., reduction="sum")`'
EQUAL_SHARES = "use -p bsp, under which the ranks keep equal shares"


def for_loop(line: str) -> str:
    """A script that has joined by itself no longer does so once it imports
    ebsp for such a line."""
    if PACKAGE == "ebsp":
        return line
    return (f"{line}; a line for ebsp also needs `import ebsp.torch as ebsp` "
            "and `loader = ebsp.join(model, opt, loader)`")
