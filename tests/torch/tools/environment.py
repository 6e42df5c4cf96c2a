# SPDX-License-Identifier: Apache-2.0
"""The Python in which a row runs: that of tests/newest-python, with the row's
packages in a second environment. So no row depends on what another one has
installed. EBSP_TOOLS_PYTHON names a Python that has them all."""
from __future__ import annotations

import fcntl
import os
import shlex
import socket
import subprocess
import sys
from pathlib import Path
from typing import Any, Sequence

ROOT = Path(__file__).resolve().parents[3]
CACHE = Path(os.getenv("XDG_CACHE_HOME") or Path.home() / ".cache") / "ebsp"
SITE = "import sysconfig; print(sysconfig.get_path('purelib'))"
# Runs a command of a package, which may be in either environment.
ENTRY = ("import sys; from importlib.metadata import entry_points; "
         "del sys.argv[0]; sys.exit(entry_points(group='console_scripts')"
         "[sys.argv[0]].load()())")
OFFLINE = {"HF_HUB_OFFLINE": "1", "HF_HUB_DISABLE_TELEMETRY": "1",
           "YOLO_OFFLINE": "true"}
ONE_PROCESSOR = {"OMP_NUM_THREADS": "1", "CUDA_VISIBLE_DEVICES": ""}
# The locked PyTorch stays whatever a package asks for. xformers needs a GPU.
NEVER_INSTALLED = "torch", "torchvision", "triton", "xformers"


def ask(*command: str | Path, **options: Any) -> str:
    return str(subprocess.check_output(command, text=True, **options)).strip()


def install(python: str, folder: Path, *arguments: str) -> None:
    """Does nothing if the same installation has been completed there."""
    mark, wanted = folder / "complete", " ".join(arguments)
    if not (mark.exists() and mark.read_text() == wanted):
        subprocess.run([python, "-m", "pip", "install", "--quiet",
                        "--no-compile", *arguments], stdout=sys.stderr,
                       check=True)
        mark.write_text(wanted)


def make_layer(newest: str, base: str, folder: Path, packages: Sequence[str],
               day: str) -> None:
    """Makes an environment with only what the base lacks. The newest Python
    has the installer."""
    python, uv = folder / "bin" / "python", (newest, "-m", "uv", "-q", "pip")
    ask(base, "-m", "venv", "--clear", "--without-pip", folder)
    Path(ask(python, "-c", SITE), "newest.pth").write_text(
        f"import site; site.addsitedir({ask(base, '-c', SITE)!r})\n")
    (folder / "compiled").symlink_to(Path(base).parents[1] / "compiled")
    locked = ask(newest, "-m", "uv", "pip", "list", "--format=freeze",
                 f"--python={base}", stderr=subprocess.DEVNULL)
    # uv prefers the versions that its output file already has.
    (folder / "versions").write_text(locked)
    (folder / "excluded").write_text("\n".join(NEVER_INSTALLED))
    ask(*uv, "compile", "--no-header", "--no-annotate", "--excludes=excluded",
        *[f"--exclude-newer={day}"] * bool(day), "--output-file=versions",
        f"--python={base}", "-", input="\n".join(packages), cwd=folder)
    if lacking := {*(folder / "versions").read_text().split()} - {
            *locked.split()}:
        ask(*uv, "install", "--no-deps", f"--python={python}", *lacking)
    for name in "accelerate", "torchrun":  # they start their own Python
        script = Path(base).with_name(name).read_text()
        python.with_name(name).write_text(script.replace(base, str(python)))
        python.with_name(name).chmod(0o755)


def find_python(packages: Sequence[str], day: str = "",
                torch: str = "") -> str:
    """With a day, no later release of any package is installed. With a release
    of PyTorch, the packages lie over that one of tests/conda-python."""
    if python := os.getenv("EBSP_TOOLS_PYTHON"):
        return python
    newest = ask(ROOT / "tests" / "newest-python")
    base = (ask(ROOT / "tests" / "conda-python", f"torch-{torch}") if torch
            else newest)
    name = "+".join(filter(None, [*packages, day])).replace("==", "-")
    folder = CACHE / "tools" / Path(base).parents[1].name / name
    folder.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "complete").exists():
            make_layer(newest, base, folder, packages, day)
            (folder / "complete").touch()
    return str(folder / "bin" / "python")


def prepare(row: Any) -> tuple[str, dict[str, str]]:
    """Returns the Python and the variables for a row."""
    python = find_python([row.package, *row.needs.split()])
    paths = [ROOT / "python", os.getenv("PYTHONPATH")]
    if pins := row.pins.split():
        folder = CACHE / "pins" / "".join(filter(str.isalnum, "".join(pins)))
        install(python, folder, "--no-deps", "--upgrade", f"--target={folder}",
                *pins)
        paths.insert(1, folder)
    return python, {
        **os.environ, "PYTHONPATH": ":".join(str(x) for x in paths if x),
        "PATH": f"{Path(python).parent}:{os.environ['PATH']}",
        "YOLO_CONFIG_DIR": ".", **OFFLINE, **ONE_PROCESSOR}


def find_command(line: str, python: str) -> list[str]:
    program, *words = shlex.split(line)
    return [python, *["-c", ENTRY, program] * (program != "python"), *words]


def find_version(package: str, python: str, variables: dict[str, str]) -> str:
    return ask(python, "-c", "from importlib.metadata import version; "
               f"print(version({package!r}))", env=variables)


def find_port() -> int:
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        return int(free.getsockname()[1])
