# SPDX-License-Identifier: Apache-2.0
"""Moves tensors between the devices and the memory that a worker shares with
its agent. All of this needs PyTorch.

    mapped.py   copies tensors to the outgoing vector, and from a sum
    streams.py  does that for CUDA
    spread.py   and for a model on several devices
    pinned.py   main memory that a GPU can copy
    vector.py   a vector in main memory, as tensors
    memory.py   the same where mini-batches are dealt, and the names of devices
    queue.py    how far a worker without an all-reduce runs ahead of its GPU
    spans.py    times the work of a device without waiting for it
    cards.py    the GPUs that the model is on
"""
