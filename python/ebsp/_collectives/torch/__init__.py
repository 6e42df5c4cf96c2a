# SPDX-License-Identifier: Apache-2.0
"""Collective calls on tensors, with their gradients.

    gathers.py        gathers and reduces rows over the shares
    per_share.py      the means, ranks and counts that code for many GPUs uses
    batch_norm.py     when BatchNorm spans the shares
    norm_calls.py     the calls that it then makes
    norm_cost.py      whether these are worth their time
    normalization.py  what it computes
"""
