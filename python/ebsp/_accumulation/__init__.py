# SPDX-License-Identifier: Apache-2.0
"""Several mini-batches for each all-reduce: gradient accumulation windows, and
local SGD.

    windows.py     a loop that takes its mini-batches in windows
    window.py      the passes and the all-reduce of one window
    grouped.py     what ebsp.windows returns
    grants.py      offers mini-batches to the run, and takes what it grants
    supply.py      loads the rows for a window, and knows what that costs
    split_mode.py  whether a trainer's mini-batches are cut, or assigned whole
    metrics.py     what a trainer logs, on its way to all members
    local.py       local steps between two means of the models
    means.py       the vectors from which those means are made
"""
