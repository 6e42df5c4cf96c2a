# SPDX-License-Identifier: Apache-2.0
"""The files of a PyTorch script.

    listeners.py  subscribes their protection to the events of a run
    saving.py     torch.save in all workers
"""
