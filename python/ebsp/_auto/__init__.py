# SPDX-License-Identifier: Apache-2.0
"""Joins a script that does not call ebsp.join.

_site/sitecustomize.py calls `install` in plain.py, in check.py or in the
auto.py of a trainer when the script has imported that library. Launchers
import these libraries, too, so `install` only watches for a training, and the
rest is imported then.

    plain.py     watches for a loop in plain PyTorch
    loops.py     joins a script's own loop at its first backward pass
    loaders.py   joins it at its loader, if it has to be cut from the start
    parts.py     finds its optimizers and modules
    refusals.py  ends it early if it cannot join
    check.py     finds it under `ebsp check`, and tests --ddp
    claim.py     whether this process may join
    command.py   whether another part of the command will
"""
