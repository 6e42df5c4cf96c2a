# SPDX-License-Identifier: Apache-2.0
"""The script's own collective calls, and the divisors of its losses.

    calls.py          calls over the shares of one mini-batch
    meetings.py       calls that the script has not asked for, and large notes
    broadcasts.py     values that the lead gives to all workers
    totals.py         ebsp.sum and ebsp.mean
    cross_entropy.py  what a mean of cross entropies divides by
"""
