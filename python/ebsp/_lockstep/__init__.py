# SPDX-License-Identifier: Apache-2.0
"""Builds a run in lockstep from the parts in the lower layers, and ends it.

    run.py         builds the parts of a run, and has the functions that a
                   script calls
    arrays.py      a model of NumPy arrays
    trainings.py   from one training of a script to its next
    ending.py      the end of a training, and of the process
    evaluation.py  leaves an evaluation to the fastest member
    guards.py      loads the checks and the protection of files
"""
