# SPDX-License-Identifier: Apache-2.0
"""Takes the place of tests/tools/startup.py in the workers, and saves more.

No generated script compiles, so nothing has to be kept from the compiler. And
triton would report leaks at the exit, which hide a failed worker's error.
"""
import os
import runpy
import sys
from typing import Any


def _patch_compiler(module: Any) -> None:
    module.disable = lambda fn=None, **_: fn or (lambda decorated: decorated)


_startup = runpy.run_path(os.path.join(
    os.path.dirname(os.environ["EBSP_TEST_STARTUP"]), "../tools/startup.py"))
_startup["_PATCHES"]["torch.compiler"] = _patch_compiler
sys.modules["triton"] = None  # type: ignore[assignment]
