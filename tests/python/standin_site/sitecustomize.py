# SPDX-License-Identifier: Apache-2.0
"""With this folder in PYTHONPATH, the processes of the self-test that compute
have the stand-in."""
import sys

if "ebsp.selftest.script" in sys.orig_argv:
    import standin  # noqa: F401
