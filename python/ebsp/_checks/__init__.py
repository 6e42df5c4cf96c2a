# SPDX-License-Identifier: Apache-2.0
"""Finds out whether the run trains what the script trains alone.

The engine does not import this folder, and --no-checks switches it off.

    listeners.py   subscribes the checks to the events of a run
    datasets.py    finds members whose data differ
    comparison.py  compares the gradient of some samples with those of its
                   parts
"""
