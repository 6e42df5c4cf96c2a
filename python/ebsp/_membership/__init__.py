# SPDX-License-Identifier: Apache-2.0
"""Joining, checkpoints and resuming: how a worker gets the state of the run,
and how the members stay equal.

    membership.py    entering the run, and giving and taking the state
    choices.py       workers that have chosen another training than the lead
    drift.py         finds and repairs models that differ
    fast_forward.py  catching up with a stream before entering
    last_lines.py    the final state, and the lines after the training
    rescue.py        the state of a worker that has lost the coordinator
    states.py        how the lead gives its state, and how others read it
    unsaved.py       what a state cannot hold
    metadata.py      what travels with an all-reduce, such as the learning
                     rates
"""
