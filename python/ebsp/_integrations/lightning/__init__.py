# SPDX-License-Identifier: Apache-2.0
"""Lightning's Trainer.

    auto.py        gives it the strategy when its `fit` is called
    strategy.py    the strategy with which it runs in lockstep
    windows.py     its automatic optimization, as gradient accumulation windows
    metrics.py     names the metrics that cover only one worker
    evaluation.py  leaves its validation to one worker
    lightning.py   its patches and private names
"""
