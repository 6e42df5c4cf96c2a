# SPDX-License-Identifier: Apache-2.0
"""The proof of `ebsp check -p balance`: does a script compute the same
gradient when its mini-batches are cut? One process shows it, without a run.

    finding.py  hands the result to `ebsp check`, and ends the script
    trials.py   gives the script each mini-batch whole and then in shares
    arrays.py   a model of NumPy arrays
    tensors.py  a model of PyTorch

ebsp._checks.comparison compares the gradients.
"""
