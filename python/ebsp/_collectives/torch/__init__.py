# SPDX-License-Identifier: Apache-2.0
"""Collective calls on tensors, with their gradients.

    gathers.py     gathers and reduces rows over the shares
    per_share.py   the means, ranks and counts that code for many GPUs uses
    batch_norm.py  SyncBatchNorm
    divisors.py    cross entropies with class weights or ignored labels
    quotients.py   finds those that the script divides itself
    nodes.py       the nodes of the graph of a backward pass
"""
