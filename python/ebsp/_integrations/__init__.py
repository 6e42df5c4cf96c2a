# SPDX-License-Identifier: Apache-2.0
"""The trainers, each in a folder of its own. There auto.py joins the trainer
of an unchanged script, and a module with the name of a library has the patches
of that library; see ebsp._patch.

    following.py  lets a trainer join like a plain loop
    splitting.py  splits the calls of a trainer that has stopped cutting
"""
