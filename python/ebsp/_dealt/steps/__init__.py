# SPDX-License-Identifier: Apache-2.0
"""Deals the whole steps of an unchanged script.

Every worker runs the whole program, and skips the steps of the others
(_follow/). In an own step it starts from the common model, steps its own
optimizer, and pushes how far that has moved the parameters.

    run.py         joins at the first backward pass, and leaves
    loop.py        which step the program is in, and what it computes of it
    exchange.py    the numbers of the own steps, their pushes, and the waits
    pace.py        whether a worker skips fast enough to be of use
    optimizers.py  lets a run leave out the step of an optimizer
    copies.py      moves an optimizer's copy of the weights with the model
    samples.py     the loader that trains, and the ends of its epochs
    table.py       which tensors travel
    rates.py       gives all workers the learning rates of the lead
    values.py      gives a script that repeats steps the lead's variables
    results.py     leaves the files to the lead
"""
