# SPDX-License-Identifier: Apache-2.0
"""The loop over the loader that ebsp.join returns.

    loop.py        the iterations over a loader, and the calls between their
                   steps
    batch_loop.py  a loop that takes one mini-batch after the other
    rows.py        mini-batches that a script draws itself, without a loader
    stored.py      mini-batches that the script stores, and computes again
"""
