# SPDX-License-Identifier: Apache-2.0
"""Joins a script that does not call ebsp.join.

_site/sitecustomize.py calls `install` in alone.py, in check.py or in the
auto.py of a trainer when the script has imported that library. Launchers
import these libraries, too, so `install` only watches for a training, and the
rest is imported then.

    alone.py    warns of a loop that trains without having joined
    check.py    ends such a script under `ebsp check`, and tests --ddp
    loops.py    finds the loader that trains in a script's own loop
    claim.py    whether this process may join
    command.py  whether another part of the command will
"""
