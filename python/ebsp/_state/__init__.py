# SPDX-License-Identifier: Apache-2.0
"""The state of a training as data: how a model, its optimizers and the
script's objects are taken apart, and put together again.

    kept.py        the numbers of keep= that only the lead changes
    replica.py     what the run needs of a model
    keeping.py     saves and restores the objects of keep=
    kinds.py       the classes of the values in these objects
    values.py      takes an object apart, and puts it together again
    forms.py       the values of Python and NumPy that have a list of fields
    classes.py     the classes of which a state may have objects
    model_file.py  reads the model of a checkpoint, for ebsp.load
"""
