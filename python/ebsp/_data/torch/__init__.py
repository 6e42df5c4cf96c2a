# SPDX-License-Identifier: Apache-2.0
"""Has a DataLoader load this worker's rows.

    source.py      draws and loads mini-batches, also through a subclass
    samplers.py    what the samplers keep from one epoch to the next
    gate.py        for a subclass that loads in a thread
    forwarding.py  whether a subclass looks at its mini-batches
    loaders.py     takes a DataLoader apart, and makes others like it
    survey.py      finds out by experiment how a loader collates
    layout.py      where the samples are in a collated mini-batch
    sketch.py      looks at some samples in a child process
    generators.py  the random generators of the script
    seed.py        gives all workers the same seed
"""
