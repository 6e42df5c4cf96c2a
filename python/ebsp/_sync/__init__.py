# SPDX-License-Identifier: Apache-2.0
"""Weighs backward passes, all-reduces their gradients, and counts the steps.

    steps.py       backward passes and steps, as a framework reports them
    all_reduce.py  the call that adds up the members' gradients
    sizes.py       shares on which the script fails
    link.py        warnings about the time that a link costs
    local.py       local steps between two means of the models
    means.py       the vectors from which those means are made
    calls.py       collective calls over the shares of one mini-batch
"""
