# SPDX-License-Identifier: Apache-2.0
"""Joining, checkpoints and resuming: how a worker gets the state of the run.

    membership.py    entering the run, and giving and taking the state
    choices.py       workers that have chosen another training than the lead
    fast_forward.py  catching up with a stream before entering
    drift.py         finds and repairs models that differ
    kept.py          the numbers of keep= that only the lead changes
    unsaved.py       what a state cannot hold
    rescue.py        the state of a worker that has lost the coordinator
    last_lines.py    the final state, and the lines after the training
    ending.py        the end of a training, and of the process
    states.py        how the lead gives its state, and how others read it
    replica.py       what the run needs of a model
    keeping.py       saves and restores the objects of keep=
    kinds.py         the classes of the values in these objects
    values.py        takes an object apart, and puts it together again
    forms.py         the values of Python and NumPy that have a list of fields
    classes.py       the classes of which a state may have objects
    model_file.py    reads the model of a checkpoint, for ebsp.load
"""
