# SPDX-License-Identifier: Apache-2.0
"""What the members of a PyTorch script compare.

    choices.py  the settings that the workers compare
"""
