# SPDX-License-Identifier: Apache-2.0
"""With this folder in PYTHONPATH, the processes that compute for the self-test
or for `ebsp train` have the stand-in."""
import sys

if any(x.endswith(("ebsp.selftest.script", "racer.py", "/ebsp_engine.py"))
       for x in sys.orig_argv):
    import standin  # noqa: F401
