# SPDX-License-Identifier: Apache-2.0
"""Gives all workers the same mini-batches, and each its rows of them.

    epochs.py       where the run is, and which epochs a newcomer skips
    draws.py        which random numbers a worker draws
    feeds.py        the mini-batches of a data set whose samples have numbers
    stream_feed.py  those of a stream
    cursor.py       reads a stream, and moves forward in it
    bookmarks.py    places in a stream that has a state_dict
    counts.py       the numbers with which a stream counts its epochs
    collation.py    whether a share is sliced from the whole, or loaded apart
    loading.py      the random numbers with which all load the whole
"""
