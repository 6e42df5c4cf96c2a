# SPDX-License-Identifier: Apache-2.0
"""`python3 -m ebsp.selftest` tests ebsp on the GPUs of this machine.

    __main__.py  the options, and the report
    checks.py    what is tested, and what counts as right
    runs.py      starts the script, alone and under `ebsp run`
    script.py    the training script; only this one imports PyTorch
    scene.py     the settings of that script, and a job
    privacy.py   keeps names and paths out of the report
"""
