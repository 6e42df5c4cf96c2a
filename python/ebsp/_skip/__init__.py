# SPDX-License-Identifier: Apache-2.0
"""Shares the work of an unchanged script's loop in lockstep.

If the loop accumulates gradients, a worker skips the passes of the others, as
_follow/ describes. Otherwise _split/ divides the calls of a pass.

    run.py         joins at the first backward pass
    loop.py        what a worker does with each mini-batch
    blocks.py      who computes which mini-batches, and the all-reduce
    samples.py     where mini-batches and epochs begin
    outputs.py     gives the lead the true values of the passes that it skips
    agreement.py   notices a script that a skipped pass misleads
    losses.py      compares the losses for that
    buffers.py     finds the buffers that training changes
    roll_call.py   lets the members go on without one that is late
    replay.py      brings a new, late or resumed worker to the step of the run
    reloading.py   gives the processes of a resumed loader their random numbers
    values.py      keeps the variables of the lead's script true
    succession.py  where the run goes on when its lead is lost
    last_lines.py  keeps what the script has when it leaves its loop
    averages.py    loads the moving averages of an older checkpoint
"""
