# SPDX-License-Identifier: Apache-2.0
"""Joins a trainer whose script has no line for ebsp.

_site/sitecustomize.py calls `install` in one of the first seven modules when
the script has imported that library. Launchers import these libraries, too, so
`install` only watches for a training, and the rest is imported then.

    hugging_face.py  the Trainer and its subclasses
    lightning.py     Lightning's Trainer
    fabric.py        a loop on what Fabric has set up
    accelerate.py    a loop on what an Accelerator has prepared
    alone.py         warns of any other loop that trains
    check.py         ends other scripts under `ebsp check`, and tests --ddp
    trackers.py      leaves the trackers to the lead, also with a line
    loops.py         finds the loader that trains in a script's own loop
    claim.py         whether this process may join
    command.py       whether another part of the command will
"""
