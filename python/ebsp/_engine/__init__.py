# SPDX-License-Identifier: Apache-2.0
"""Computes the network of a job for `ebsp train --device`. Its process is the
child of a worker or an evaluation, and src/nn/pytorch/ is the other side.

    main.py         opens the device, and reports failures
    channel.py      the packets and the shared memory
    description.py  what is to be computed
    network.py      the layers and the loss
    tensors.py      moves parameters and gradients, piece by piece
    batches.py      moves mini-batches
    server.py       answers the calls
"""
