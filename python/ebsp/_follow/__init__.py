# SPDX-License-Identifier: Apache-2.0
"""Follows the loop of an unchanged script, and skips what others compute.

Such a loop counts its own iterations, so every worker runs all of them. In one
that is *skipped* the loader and the modules return what they have returned
before, and backward() does nothing. _skip/ and _dealt/steps/ decide whose turn
it is, and exchange the results.

    loop.py         what a worker does in each turn
    calls.py        skips the calls of modules
    bypass.py       leaves these calls alone in a worker that is alone
    sizes.py        foresees the shapes of their outputs
    repeats.py      skips the evaluations that a replay repeats
    samples.py      skips the loads of the loader that trains
    loading.py      whether a worker has the time to load what it skips
    readings.py     parts the drawing of a mini-batch from its loading
    first_draws.py  gives all processes the same order in their first epoch
    storing.py      whether a loop stores its mini-batches
    template.py     a mini-batch or an output that is kept for skipped turns
    uses.py         which of these values the script needs, and their exchange
    flows.py        follows tensors through the script, to find that out
    leaves.py       names the parts of a mini-batch or an output
    parts.py        finds the optimizers and modules of the script
"""
