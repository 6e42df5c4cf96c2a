# SPDX-License-Identifier: Apache-2.0
"""What the Python scripts here share: the jobs, and running the opponents."""
from __future__ import annotations

import argparse
import os
import subprocess
import sys
from typing import Callable

HERE = os.path.dirname(os.path.abspath(__file__))
JOBS = os.path.join(HERE, "jobs")
BATCH = {"lenet": 64, "alexs": 128, "alexl": 128, "mlp": 128,
         "resnet20": 128, "resnet56": 128, "resnet18-224": 16,
         "resnet50-224": 8}
# Those that are measured by default; resnet56 only repeats resnet20's layers.
NETS = [net for net in BATCH if net != "resnet56"]


def find_python() -> str:
    """EBSP_TORCH_PYTHON, or the Python with the newest PyTorch, or ""."""
    return os.environ.get("EBSP_TORCH_PYTHON") or subprocess.run(
        [os.path.join(HERE, "../tests/newest-python"), "--installed"],
        text=True, stdout=subprocess.PIPE).stdout.strip()


PYTHON = find_python()
NO_TORCH = (f"{PYTHON} has no PyTorch" if PYTHON
            else "tests/newest-python has not installed PyTorch")
OPPONENT = os.environ.get("EBSP_TORCH_BENCH", os.path.join(HERE, "pytorch"))
# PyTorch is fastest when freed tensors stay in the process, on huge pages.
TUNED = {"MALLOC_MMAP_THRESHOLD_": "4000000000",
         "MALLOC_TRIM_THRESHOLD_": "8000000000",
         "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"}


def positive(kind: Callable[[str], float]) -> Callable[[str], float]:
    """A type for argparse: a number above 0."""
    def read(text: str) -> float:
        try:
            value = kind(text)
        except ValueError:
            value = 0
        if not 0 < value < 1e9:
            raise argparse.ArgumentTypeError(
                f'expected a number above 0, got "{text}"')
        return value
    return read


def has_torch() -> bool:
    probe = "import importlib.util as u; assert u.find_spec('torch')"
    return subprocess.run(["env", PYTHON, "-c", probe],
                          capture_output=True).returncode == 0


def usable_opponent(p: argparse.ArgumentParser, folder: str,
                    program: str) -> str:
    """Returns `folder`, or "" if ebsp is to be measured alone."""
    if folder and not os.path.exists(os.path.join(folder, program)):
        p.error(f"--opponent: no {program} in {folder}")
    if folder and not has_torch():
        print(f"{NO_TORCH}, so only ebsp is measured",
              file=sys.stderr)
        return ""
    return folder


class Opponent:
    """A program of bench/pytorch that answers each line with one line.

    It lives through all rounds, because it takes long to start.  Its first
    line names its PyTorch, and says that it is ready.
    """

    def __init__(self, command: list[str], env: dict[str, str]) -> None:
        self.command = command
        self.process = subprocess.Popen(
            command, env={**env, **TUNED}, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def read(self) -> str:
        assert self.process.stdout
        line: str = self.process.stdout.readline()
        if not line:
            sys.exit(f"{os.path.basename(sys.argv[0])}: "
                     f"{' '.join(self.command)}: exit status "
                     f"{self.process.wait()}")
        return line.strip()

    def ask(self, line: str) -> str:
        print(line, file=self.process.stdin, flush=True)
        return self.read()

    def close(self) -> None:
        self.process.communicate()


def busy() -> float:
    """Seconds that all processors have worked so far."""
    with open("/proc/stat") as f:
        t = [int(x) for x in f.readline().split()[1:9]]
    return (sum(t) - t[3] - t[4]) / os.sysconf("SC_CLK_TCK")


def execute(command: list[str], env: dict[str, str],
            cwd: str | None = None) -> tuple[str, float]:
    """Returns the output, and how many processors other programs kept busy."""
    before, own = busy(), os.times()
    r = subprocess.run(command, env=env, cwd=cwd, text=True,
                       capture_output=True)
    if r.returncode != 0:
        sys.exit(f"{os.path.basename(sys.argv[0])}: {' '.join(command[:6])} "
                 f"...: exit status {r.returncode}\n{r.stderr[-2000:]}")
    now = os.times()
    mine = sum(now[:4]) - sum(own[:4])
    seconds = max(now.elapsed - own.elapsed, 0.01)
    return r.stdout, max(0.0, busy() - before - mine) / seconds
