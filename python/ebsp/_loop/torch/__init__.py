# SPDX-License-Identifier: Apache-2.0
"""That loop over a DataLoader.

    loader.py  the loader that ebsp.join returns
"""
