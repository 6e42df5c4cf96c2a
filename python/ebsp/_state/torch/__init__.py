# SPDX-License-Identifier: Apache-2.0
"""The state of a PyTorch script.

    tensors.py    which tensors of the model travel
    table.py      sorts them into trained ones, statistics and constants
    replica.py    the state for newcomers and checkpoints
    objects.py    the part of it that optimizers and objects give
    constants.py  the part of it that every worker loads itself
    buffers.py    describes the buffers, to see which training changes
    checksums.py  tells whether these have changed, or differ
    wrappers.py   optimizers that have others inside
    settings.py   those in which a resumed script departs from the run
    untrained.py  the tensors that the script changes without a gradient
    rollback.py   takes back what a further pass changes in the script
    reach.py      finds the objects that such a pass may change
    kinds.py      generators and copies of the model in keep=
    values.py     tensors of every kind in a state
    anatomy.py    the dense tensors of which any other is made
    dense.py      the bytes of dense tensors
    needs.py      tells the agent how much memory a training needs
    scalers.py    evens out the loss scales of the workers
    changes.py    finds what some code has changed in the script's objects
"""
