# SPDX-License-Identifier: Apache-2.0
"""Splits each mini-batch, all-reduces the gradients, and counts the steps.

All workers must make the same collective calls in the same order. So whatever
decides about a call depends only on results, which are equal in all of them.

    run.py         builds the parts of a run, and has the functions that a
                   script calls
    events.py      all that a run tells its optional guards
    steps.py       backward passes and steps, as a framework reports them
    passes.py      a backward pass, and those that an all-reduce stands for
    read_ahead.py  which mini-batch a backward pass computes
    all_reduce.py  the call that adds up the members' gradients
    metadata.py    what travels with it, such as the learning rates
    digests.py     compares streams and losses through that metadata
    group.py       the collective calls
    cuts.py        who computes which samples
    sizes.py       shares on which the script fails
    stopwatch.py   the times that a step reports
    link.py        warnings about the time that a link costs
    trainings.py   from one training of a script to its next
    arrays.py      a model of NumPy arrays
"""
