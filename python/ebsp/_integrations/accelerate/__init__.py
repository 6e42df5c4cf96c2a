# SPDX-License-Identifier: Apache-2.0
"""A loop on what an Accelerator has prepared.

    auto.py        joins that loop
    accelerate.py  the patches and private names of accelerate
"""
