# SPDX-License-Identifier: Apache-2.0
"""The steps of a PyTorch script in lockstep.

    gradients.py      all-reduces when the outermost backward pass ends
    statistics.py     composes the running statistics of whole mini-batches
    optimizers.py     counts and checks the steps of the script's own
                      optimizers
    updates.py        the random numbers that these steps draw
    forward.py        watches the first forward pass of a loop without a loader
    buckets.py        overlaps the all-reduce with the backward pass
    solos.py          times its part in a step that one member computes
    cross_entropy.py  what a mean of cross entropies divides by
    divisors.py       cross entropies with class weights or ignored labels
    quotients.py      finds those that the script divides itself
    recorder.py       takes the gradient of a test's pass
    nodes.py          the nodes of the graph of a backward pass
"""
