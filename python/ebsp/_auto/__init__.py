# SPDX-License-Identifier: Apache-2.0
"""Joins a script that does not call ebsp.join.

_site/sitecustomize.py calls `install` in plain.py, accelerate.py, fabric.py or
check.py, or in the auto.py of a trainer, when the script has imported that
library. Launchers import these libraries, too, so `install` only watches for a
training, and the rest is imported then.

    plain.py       watches for a loop in plain PyTorch
    loops.py       joins a script's own loop at its first backward pass
    loaders.py     joins it at its loader, if it has to be cut from the start
    refusals.py    ends it early if it cannot join
    check.py       finds it under `ebsp check`, and tests --ddp
    accelerate.py  watches for a loop on what an Accelerator has prepared
    fabric.py      watches for a loop on what Fabric has set up
"""
