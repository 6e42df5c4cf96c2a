# SPDX-License-Identifier: Apache-2.0
"""A script that is dealt whole mini-batches: each worker steps at its own
pace, and the run holds the model. Only the subfolders know PyTorch.

    run.py      the functions that a script calls
    loop.py     what an iteration gets, and when an epoch ends
    sources.py  where mini-batches come from
    worker.py   pushes and orders
    means.py    ebsp.mean
    watch.py    notices a loop that makes no step
    arrays.py   a model of NumPy arrays
    steps/      whole steps, for a program that joins by itself
"""
