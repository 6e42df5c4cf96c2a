# SPDX-License-Identifier: Apache-2.0
"""Splits the calls of modules in the loop of an unchanged script.

Every worker has the whole mini-batch. In a module's call each computes some of
the rows, and gathers the others. So the script sees the tensors that it sees
alone. Only the lead's script counts: the other members compute rows for it.

    calls.py      decides which calls are split, and makes the members agree
    call.py       one call that is split: its forward and its backward pass
    passes.py     the backward pass of the script, and its all-reduce
    plans.py      which axes of a call have rows
    forms.py      takes the tensors out of arguments and outputs
    testing.py    the direct test that gives a call its plan
    dependence.py its test of whether rows depend on each other
    trials.py     its calls, which leave no trace
    buffers.py    sees how a part changes the buffers of its module
    sketches.py   tells whether two workers have the same tensors
    channel.py    the calls between the members, and what they cost
    account.py    how much was split, and why not more
"""
