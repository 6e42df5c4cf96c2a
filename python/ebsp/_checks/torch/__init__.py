# SPDX-License-Identifier: Apache-2.0
"""The checks of a PyTorch script.

    listeners.py   subscribes them to the events of a run
    verdict.py     what the backward passes mean for the verdict
    partial.py     notices a script that uses gradients while they accumulate
    skipped.py     the verdict of an unchanged script's loop
    strangers.py   notices optimizers that were not joined
    bystanders.py  compares the modules beside the trained model
    norms.py       BatchNorm layers that pass ebsp by
    noise.py       the random numbers that differ from those of the script
                   alone
    buffers.py     finds a buffer that a trainer's first passes change
    rows.py        finds that a trainer's single sample has many rows
    cut_tests.py   when a trainer tests the cut, and what the run then says
    exact.py       makes the passes of that test
    conditions.py  makes these passes comparable
"""
