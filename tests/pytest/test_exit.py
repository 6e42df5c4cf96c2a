# SPDX-License-Identifier: Apache-2.0
"""The package knows whether its process fails, and which exception is behind
that."""
import os
import subprocess
import sys
from pathlib import Path

import pytest

PYTHON = Path(__file__).parents[2] / "python"
START = """\
import atexit, sys
def main():
    from ebsp._client.exits import find_failure
    atexit.register(lambda: print(type(find_failure()).__name__))
    return 3
"""


def run(lines: str) -> "subprocess.CompletedProcess[str]":
    path = f"{PYTHON / 'ebsp' / '_site'}:{PYTHON}"
    return subprocess.run(
        [sys.executable, "-c", START + lines], capture_output=True, text=True,
        env={**os.environ, "PYTHONPATH": path, "EBSP_WORKER": "unused",
             "EBSP_WORKERS": "1"})


def test_a_lost_run_takes_one_line_and_hides_no_other_error() -> None:
    lines = "import ebsp\ntry: 1 / {}\nfinally: raise ebsp.Lost('why')"
    done = run(lines.format(1))
    assert (done.returncode, done.stderr) == (1, "ebsp.Lost: why\n")
    assert "ZeroDivisionError" in run(lines.format(0)).stderr


@pytest.mark.parametrize("lines, status, failure", [
    ("main(); sys.exit(0)", 0, "NoneType"),
    ("main(); 1 / 0", 1, "ZeroDivisionError"),
    ("main(); sys.exit('why')", 1, "SystemExit"),
    ("from sys import exit; main(); exit(3)", 3, "SystemExit"),
    ("main(); quit(code=3)", 3, "SystemExit"),
    ("main()\ntry: sys.exit(3)\nfinally: pass", 3, "SystemExit"),
    ("raise SystemExit(main())", 3,  # before 3.12 only the agent sees it
     "SystemExit" if hasattr(sys, "monitoring") else "NoneType"),
    ("raise SystemExit(main() - 3)", 0, "NoneType"),
    ("main(); import _ebsp_of_run._process; exit(2)", 2, "SystemExit"),
    ("try: main() / 0\nexcept Exception: sys.exit(1)", 1, "ZeroDivisionError"),
    ("try: main() / 0\nexcept Exception: sys.exit()", 0, "NoneType"),
    ("main()\ntry: exit(3)\nexcept SystemExit: exit(0)", 0, "NoneType"),
    ("main()\ntry: exit(3)\nexcept SystemExit as x: kept = x", 0, "NoneType"),
    ("main()\ntry: exit(3)\nexcept SystemExit: pass", 0, "NoneType")])
def test_the_failure_is_found(lines: str, status: int, failure: str) -> None:
    done = run(lines)
    assert (done.returncode, done.stdout) == (status, f"{failure}\n")
    assert "Exception ignored" not in done.stderr


def test_a_process_that_has_not_imported_the_package_keeps_its_exit() -> None:
    assert run("print(type(sys.exit) is type(len))").stdout == "True\n"
