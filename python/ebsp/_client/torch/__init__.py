# SPDX-License-Identifier: Apache-2.0
"""What a PyTorch script tells its agent.

    cards.py  the GPUs that the model is on
    needs.py  the memory of a training
"""
