# SPDX-License-Identifier: Apache-2.0
"""A script in lockstep: every worker runs every step on its share of the
mini-batch, and steps its own optimizer. Nothing here knows PyTorch.

    local.py       local steps between two means of the models
    means.py       the vectors from which those means are made
    run.py         gradients, and the functions that a script calls
    rows.py        mini-batches that a script draws without a loader
    loop.py        the loop over a loader
    totals.py      sums and means over the workers
    stored.py      mini-batches that the script computes again
    files.py       files that several workers write
    ending.py      the end of the process
    membership.py  entering, giving and taking the state, drift
    epochs.py      where the run is, and which epochs a newcomer skips
    passes.py      which mini-batch a backward pass computes, and its weight
    feeds.py       the same mini-batches in all workers
    cuts.py        who computes which samples
    group.py       the collective calls
    generators.py  random generators
    tree.py        states and notes as safetensors
    arrays.py      a model of NumPy arrays

All workers must make the same collective calls in the same order. So whatever
decides about a call depends only on results, which are equal in all of them.
"""
