# SPDX-License-Identifier: Apache-2.0
"""Tests ebsp on the GPUs of this machine, or on its processors if it has none.
The report on standard output has no user names, host names or paths."""
from __future__ import annotations

import argparse
import os
import platform
import shutil
import sys
import sysconfig
import tempfile
from collections import Counter
from pathlib import Path
from typing import Any, Sequence

from .checks import CHECKS, RACE, Checks, Skip
from .privacy import hide_names
from .runs import Failure, Runs

# Where the workers compute, by the number of GPUs.
_PLACES = ("no GPU: the workers compute on the processors",
           "two workers share the GPU; for the gain one is on the processors",
           "two workers have the first two GPUs")


def _read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "python3 -m ebsp.selftest", description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="checks:\n" + "\n".join(f"  {name:<10} {check.__doc__}"
                                       for name, check in CHECKS.items()))
    parser.add_argument("checks", nargs="*", metavar="CHECK",
                        help='make only these checks; "race" stands for the '
                        "last four")
    parser.add_argument("--quick", action="store_true",
                        help="measure with a small model, also on a GPU")
    parser.add_argument("--parts", type=int, nargs=2, default=(),
                        choices=range(1, 100), metavar="PERCENT",
                        help="race on two parts of the first GPU")
    options = parser.parse_args()
    options.checks = [name for x in options.checks
                      for name in (RACE if x == "race" else [x])]
    for name in options.checks:
        if name not in CHECKS:
            parser.error(f'no check "{name}": expected {", ".join(CHECKS)}')
    return options


def _find_program() -> str:
    """That of this Python's wheel comes first, and need not be in PATH."""
    folders = sysconfig.get_path("scripts"), *os.get_exec_path()
    program = shutil.which("ebsp", path=os.pathsep.join(folders))
    if not program:
        raise Failure("the command ebsp is not in PATH: install the wheel, "
                      "which has both the package and the command, or add "
                      "the command's folder to PATH")
    return os.path.abspath(program)


def _print_machine(machine: dict[str, Any]) -> None:
    print(f"self-test of {machine['ebsp']}")
    print(f"Python {platform.python_version()}, PyTorch {machine['torch']}, "
          f"{platform.machine()}, {len(os.sched_getaffinity(0))} processors")
    for i, (name, n_bytes) in enumerate(machine["gpus"]):
        print(f"GPU {i}: {name}, {n_bytes / 2**30:.0f} GiB")
    print(_PLACES[min(len(machine["gpus"]), 2)], end="\n\n", flush=True)


def _make_checks(runs: Runs, checks: Checks, names: Sequence[str],
                 counts: Counter[str]) -> None:
    """Adds each verdict to `counts` at once, as the user may interrupt."""
    for name in names:
        runs.purpose = name
        try:
            verdict, finding = "ok", CHECKS[name](checks)
        except Skip as reason:
            verdict, finding = "skipped", str(reason)
        except Failure as reason:
            verdict, finding = "FAILED", hide_names(str(reason))
        counts[verdict] += 1
        print(f"{verdict:<8} {name:<10} {finding}", flush=True)
    print("\n" + ", ".join(f"{n} {verdict}" for verdict, n in counts.items()))


def main() -> int:
    options = _read_options()
    folder = Path(tempfile.mkdtemp(prefix="ebsp-selftest-"))
    counts: Counter[str] = Counter()
    try:
        runs = Runs(_find_program(), folder)
        machine = runs.describe_machine()
        _print_machine(machine)
        checks = Checks(runs, machine, options.quick, options.parts)
        _make_checks(runs, checks, options.checks or list(CHECKS), counts)
    except Failure as reason:
        sys.exit(f"the self-test cannot begin: {hide_names(str(reason))}")
    except KeyboardInterrupt:
        return 130
    finally:
        if counts["FAILED"]:
            print(f"the logs are in {folder.name} in the folder for temporary "
                  "files; they do have names and paths", file=sys.stderr)
        else:
            shutil.rmtree(folder, ignore_errors=True)
    return int(counts["FAILED"] > 0)


if __name__ == "__main__":
    sys.exit(main())
