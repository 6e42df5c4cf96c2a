# SPDX-License-Identifier: Apache-2.0
"""Gives a script that repeats steps the variables that it had in them.

A script has two kinds of state. Python's values follow from what it has read
of tensors, so the lead notes these reads, and a replay gets the same answers.
The script then takes the same branches, and makes the same paths from its
variables to its tensors, by which these are restored.

    journal.py    notes the reads of each turn, or answers them
    pages.py      how the run stores them
    steps.py      leaves out the steps of optimizers in a replay
    draws.py      the generators that a skipped load would leave elsewhere
    variables.py  the tensors that the training has changed
    temporary.py  the temporary files that they name
    paths.py      the paths from the script's variables to its objects
"""
