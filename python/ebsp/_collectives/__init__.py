# SPDX-License-Identifier: Apache-2.0
"""The script's own collective calls, and those of BatchNorm.

    broadcasts.py  values that the lead gives to all workers
    totals.py      ebsp.sum and ebsp.mean
"""
