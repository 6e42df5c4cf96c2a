# SPDX-License-Identifier: Apache-2.0
"""A run in lockstep of a PyTorch script.

    run.py          joins the run, and builds the parts that know PyTorch
    trainers.py     what the Hugging Face Trainer and Lightning have in common
    derived.py      the script's other loaders
    collectives.py  replaces the gathers and reductions of the trainers
"""
