# SPDX-License-Identifier: Apache-2.0
"""The Python in which a row runs: that of tests/newest-python, with the row's
packages in a second environment. So no row depends on what another one has
installed. EBSP_TOOLS_PYTHON names a Python that has them all."""
import os
import shlex
import socket
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
CACHE = Path(os.getenv("XDG_CACHE_HOME") or Path.home() / ".cache") / "ebsp"
SITE = "import sysconfig; print(sysconfig.get_path('purelib'))"
# Runs a command of a package, which may be in either environment.
ENTRY = ("import sys; from importlib.metadata import entry_points; "
         "del sys.argv[0]; sys.exit(entry_points(group='console_scripts')"
         "[sys.argv[0]].load()())")


def ask(*command, **options):
    return subprocess.check_output(command, text=True, **options).strip()


def install(python, folder, *arguments):
    """Does nothing if the same installation has been completed there."""
    mark, wanted = folder / "complete", " ".join(arguments)
    if not (mark.exists() and mark.read_text() == wanted):
        subprocess.run([python, "-m", "pip", "install", "--quiet",
                        "--no-compile", *arguments], stdout=sys.stderr,
                       check=True)
        mark.write_text(wanted)


def find_python(packages):
    if python := os.getenv("EBSP_TOOLS_PYTHON"):
        return python
    newest = ask(ROOT / "tests" / "newest-python")
    folder = CACHE / "tools" / Path(newest).parents[1].name / "+".join(
        packages)
    python = str(folder / "bin" / "python")
    ask(newest, "-m", "venv", "--without-pip", folder)
    Path(ask(python, "-c", SITE), "newest.pth").write_text(
        f"import site; site.addsitedir({ask(newest, '-c', SITE)!r})\n")
    install(python, folder, *packages)
    return python


def prepare(row):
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
        "HF_HUB_OFFLINE": "1", "HF_HUB_DISABLE_TELEMETRY": "1",
        "YOLO_OFFLINE": "true", "YOLO_CONFIG_DIR": ".", "OMP_NUM_THREADS": "1",
        "CUDA_VISIBLE_DEVICES": ""}


def find_command(line, python):
    program, *words = shlex.split(line)
    return [python, *["-c", ENTRY, program] * (program != "python"), *words]


def find_version(package, python, variables):
    return ask(python, "-c", "from importlib.metadata import version; "
               f"print(version({package!r}))", env=variables)


def find_port():
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        return free.getsockname()[1]
