# SPDX-License-Identifier: Apache-2.0
"""`python3 -m ebsp.selftest` tests ebsp on the GPUs of this machine.

    __main__.py  the options, and the report
    checks.py    what is tested, and what counts as right
    runs.py      starts the scripts, alone and under `ebsp run`
    script.py    a training script that calls ebsp
    scene.py     the settings of that script, and a job
    racer.py     a training script that knows nothing of ebsp
    race.py      times that on two cards, also under DDP
    privacy.py   keeps names and paths out of the report

Only the two scripts import PyTorch.
"""
