# SPDX-License-Identifier: Apache-2.0
"""A script in lockstep: every worker runs every step on its share of the
mini-batch, and steps its own optimizer. Nothing here knows PyTorch.

A run is made of parts. Each uses only those below it in this list, and only a
part itself writes its attributes.

    arrays.py      a model of NumPy arrays
    run.py         builds the parts, and has the functions that a script calls
    ending.py      the end of the process
    steps.py       backward passes and steps, as a framework reports them
    loop.py        the loop over a loader
    rows.py        in its place: mini-batches that a script draws itself
    local.py       local steps between two means of the models
    means.py       the vectors from which those means are made
    exchange.py    the call that adds up the members' pushes
    membership.py  entering, and giving and taking the state
    notes.py       what the lead tells with a push: rates and progress
    drift.py       finds and repairs models that differ
    replica.py     what the run needs of a model, and how the lead gives it
    totals.py      sums and means over the workers
    stored.py      mini-batches that the script computes again
    files.py       files that several workers write
    feeds.py       the same mini-batches in all workers
    epochs.py      where the run is, and which epochs a newcomer skips
    passes.py      which mini-batch a backward pass computes, and its weight
    group.py       the collective calls
    cuts.py        who computes which samples

All workers must make the same collective calls in the same order. So whatever
decides about a call depends only on results, which are equal in all of them.
"""
