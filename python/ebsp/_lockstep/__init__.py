# SPDX-License-Identifier: Apache-2.0
"""A script in lockstep: every worker runs every step on its share of the
samples, and steps its own optimizer. Nothing here knows PyTorch.

A run is made of parts. Each uses only those below it in this list, and only a
part itself writes its attributes.

    arrays.py      a model of NumPy arrays
    trainings.py   from one training of a script to its next
    run.py         builds the parts, and has the functions that a script calls
    following.py   how the other workers keep out of the lead's files
    loop_end.py    sees the script leave its loop over the epochs
    ending.py      the end of a training, and of the process
    evaluation.py  a trainer's evaluation, which the fastest member makes
    sizes.py       shares on which the script fails
    steps.py       backward passes and steps, as a framework reports them
    broadcasts.py  values that the lead gives to all workers
    collectives.py calls over the shares of one mini-batch
    windows.py     a loop that takes its mini-batches in accumulation windows
    window.py      the passes and the exchange of one window
    grants.py      offers mini-batches to the run, and takes what it grants
    supply.py      loads the rows for a window, and knows what that costs
    way.py         whether a trainer's mini-batches are cut, or assigned whole
    loop.py        the iterations over a loader
    singles.py     a loop that takes one mini-batch after the other
    rows.py        mini-batches that a script draws itself, without a loader
    local.py       local steps between two means of the models
    means.py       the vectors from which those means are made
    exchange.py    the call that adds up the members' pushes
    link.py        warnings about the time that a link costs
    membership.py  entering, and giving and taking the state
    rescue.py      the state of a worker that has lost the coordinator
    last_lines.py  the final state, and the lines behind the loop
    extent.py      the extent of a script's loop over its epochs
    chase.py       catching up with a stream before entering
    overtime.py    ends a script that only repeats the lead's last lines
    notes.py       what the lead tells with a push: rates and progress
    kept.py        the numbers of keep= that only the lead changes
    gaps.py        what the state cannot hold
    drift.py       finds and repairs models that differ
    datasets.py    finds members whose data differ
    draws.py       which random numbers a worker draws
    states.py      how the lead gives its state, and how others read it
    replica.py     what the run needs of a model
    figures.py     what a trainer logs, on its way to all members
    totals.py      sums and means over the workers
    stored.py      mini-batches that the script computes again
    files.py       files that several workers write
    sinks.py       open files whose output is dropped
    claims.py      which files the living workers of this machine write
    stream_feed.py the feed of mini-batches whose samples have no numbers
    feeds.py       the same mini-batches in all workers
    cursor.py      reads a stream, and moves forward in it
    counts.py      the numbers with which a stream counts its epochs
    bookmarks.py   places in a stream that has a state_dict
    collation.py   whether a share is sliced from the whole, or loaded apart
    loading.py     the random numbers with which all load the whole
    epochs.py      where the run is, and which epochs a newcomer skips
    passes.py      a backward pass, and those that an exchange stands for
    stopwatch.py   the times that a step reports
    choices.py     workers that have chosen another training than the lead
    group.py       the collective calls
    digests.py     compares streams and losses through the notes of pushes
    cuts.py        who computes which samples

All workers must make the same collective calls in the same order. So whatever
decides about a call depends only on results, which are equal in all of them.
"""
