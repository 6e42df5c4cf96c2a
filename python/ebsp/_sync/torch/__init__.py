# SPDX-License-Identifier: Apache-2.0
"""The steps of a PyTorch script in lockstep.

    run.py         joins the run, and builds the parts that know PyTorch
    gradients.py   all-reduces when the outermost backward pass ends
    statistics.py  composes the running statistics of whole mini-batches
    optimizers.py  counts and checks the steps of the script's own optimizers
    updates.py     the random numbers that these steps draw
    forward.py     watches the first forward pass of a loop without a loader
    tensors.py     which tensors of the model travel
    table.py       sorts them into trained ones, statistics and constants
"""
