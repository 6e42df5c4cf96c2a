# SPDX-License-Identifier: Apache-2.0
"""usage: python3 -I ebsp_guess.py COMMAND...

`ebsp run` without -p calls this before it starts the command. The exit status
tells whether that will probably join by itself. For a shell script this is the
python3 of PATH, which may be older than the Python that the script activates.
"""
import importlib
import os
import sys
from types import ModuleType

_JOINS_BY_ITSELF = 10  # as in src/core/job/program_env.c

if __name__ == "__main__":
    package = sys.modules["_ebsp_of_run"] = ModuleType("_ebsp_of_run")
    package.__path__ = [os.path.dirname(os.path.dirname(__file__))]
    command = importlib.import_module("_ebsp_of_run._command")
    sys.path[:0] = os.getenv("PYTHONPATH", "").split(":")
    sys.exit(_JOINS_BY_ITSELF * command.may_join_by_itself(sys.argv[1:]))
