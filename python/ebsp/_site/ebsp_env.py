# SPDX-License-Identifier: Apache-2.0
"""usage: python3 ebsp_env.py giver LIMIT | taker VARIABLE

These are the two ends of --send-env, each with its standard input and output
connected to the other. The package around this file is loaded under another
name, as in sitecustomize.py.
"""
import importlib
import os
import sys
from types import ModuleType

if __name__ == "__main__":
    package = sys.modules["_ebsp_of_run"] = ModuleType("_ebsp_of_run")
    package.__path__ = [os.path.dirname(os.path.dirname(__file__))]
    upgrade = importlib.import_module("_ebsp_of_run._versions").name_upgrade()
    if upgrade and (sys.argv[1] == "giver" or sys.version_info < (3, 8)):
        sys.exit(upgrade)
    end = importlib.import_module(f"_ebsp_of_run._environment.{sys.argv[1]}")
    end.main(*sys.argv[2:])
