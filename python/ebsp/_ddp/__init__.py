# SPDX-License-Identifier: Apache-2.0
"""An unchanged script for torchrun under `ebsp run --ddp`.

    hooks.py     where PyTorch and transformers call the rest
    store.py     serves the store of the process groups
    gathers.py   gathers of rows, when the shares are unequal
    rank.py      weighs backward passes, and reports steps
    verdict.py   what unequal shares mean for the verdict
    divisors.py  cross entropies with class weights or ignored labels
    batch_norm.py  normalizes over all ranks, on request
    reading.py   the mini-batches of a loader, cut anew
    shares.py    divides the samples of a step, within the limits
    samplers.py  the samplers that can be cut

Each rank draws its samples exactly as under torchrun, a few mini-batches
ahead, and sends their numbers with its steps. So all know the samples of a
coming step, and divide them alike by the shares that the policy wants. For the
first steps of an epoch that is too late, so each rank also draws what the
others will.
"""
