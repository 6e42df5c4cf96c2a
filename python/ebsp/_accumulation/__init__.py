# SPDX-License-Identifier: Apache-2.0
"""Gradient accumulation windows: several mini-batches for each all-reduce.

    windows.py  a loop that takes its mini-batches in windows
    window.py   the passes and the all-reduce of one window
    grants.py   offers mini-batches to the run, and takes what it grants
    supply.py   loads the rows for a window, and knows what that costs
    metrics.py  what a trainer logs, on its way to all members
"""
