# SPDX-License-Identifier: Apache-2.0
"""Shares the work of a loop that has no line for ebsp.

Such a loop counts its own mini-batches, so every worker runs it for all of
them. If it accumulates gradients, a pass that belongs to another worker is
*skipped*: the loader and the modules return what they have returned before,
and backward() does nothing. Otherwise _split/ divides the calls of a pass.

    run.py        joins at the first backward pass
    loop.py       what a worker does with each mini-batch
    blocks.py     who computes which mini-batches of a step, and the all-reduce
    calls.py      skips the calls of modules
    samples.py    finds the loader that trains, and skips its loads
    readings.py   parts the drawing of a mini-batch from its loading
    storing.py    whether a loop stores its mini-batches
    template.py   a mini-batch or an output that is kept for skipped passes
    agreement.py  notices a script that a skipped pass misleads
    losses.py     compares the first losses for that
    replay.py     brings a new or resumed worker to the step of the run
    averages.py   finds the moving averages of the model
"""
