# SPDX-License-Identifier: Apache-2.0
"""A loop on what Lightning Fabric has set up.

    auto.py    joins that loop
    fabric.py  the patches and private names of Fabric
"""
