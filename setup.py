# SPDX-License-Identifier: Apache-2.0
"""Builds the client library into the Python package, with only GCC 16.
Where all that the command needs is there, it adds the command, too.

ctypes loads the library, so one wheel serves every release of Python 3.
"""
import os
import re
import stat
import subprocess
import sys
from glob import glob
from pathlib import Path
from typing import Optional

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext

try:
    from setuptools.command.bdist_wheel import bdist_wheel
except ImportError:  # before setuptools 70.1
    from wheel.bdist_wheel import bdist_wheel


# packaging/wheel sets it, and adds the command afterwards.
WITH_COMMAND = bool(os.environ.get("EBSP_WITH_COMMAND"))
NO_COMMAND = """
ebsp: note: this installs the Python package without the command `ebsp`.
{}
For both, run `./quickstart wheel` in the source, and install that wheel.
"""
NO_COMPILER = """ebsp needs GCC 16 or clang 22. Name one in CC, or run
`packaging/compiler --download` in the source, which gets GCC 16."""
# "build" belongs to autotools.
BUILD = "build-python"


def tell_user(text: str) -> None:
    """pip shows what a build prints only with -v or after a failure, so its
    own terminal or pipe gets the text. In a file pip would write over it."""
    parent = f"/proc/{os.getppid()}/fd/2"
    try:
        if not stat.S_ISREG(os.stat(parent).st_mode):
            Path(parent).write_text(text)
            return
    except OSError:
        pass
    print(text, file=sys.stderr)


def run_script(*words: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(
        ["env", f"PYTHON={sys.executable}", "bash", *words], errors="replace",
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def add_command(wheel: str) -> Optional[str]:
    """Replaces the wheel by one with the command, or returns why not."""
    if os.environ.get("EBSP_ONLY_PYTHON"):
        return "EBSP_ONLY_PYTHON is set."
    if not os.path.exists("packaging/add-command"):
        return "This is the source of the Python package alone."
    lacks = run_script("quickstart", "lacks").stdout.rstrip()
    if lacks:
        return f"These are missing (Debian's package comes last):\n{lacks}"
    tell_user("\nebsp: building the command, which takes a few minutes\n")
    built = run_script("packaging/add-command", wheel, f"{BUILD}/command")
    print(built.stdout)
    if built.returncode:
        return "\n".join(["Its build has failed (`pip -v` shows all of it):",
                          *built.stdout.splitlines()[-8:]])
    return None


class BuildLibrary(build_ext):
    def run(self) -> None:
        if not os.environ.get("CC"):
            found = run_script("packaging/compiler")
            if found.returncode:
                sys.exit(NO_COMPILER)
            os.environ["CC"] = found.stdout.strip()
        super().run()

    def get_ext_filename(self, fullname: str) -> str:
        return os.path.join(*fullname.split(".")) + ".so.1"


class WheelForAnyPython(bdist_wheel):
    def get_tag(self) -> tuple[str, str, str]:
        return "py3", "none", super().get_tag()[2]

    def run(self) -> None:
        super().run()
        if not WITH_COMMAND:
            reason = add_command(self.distribution.dist_files[-1][2])
            if reason:
                tell_user(NO_COMMAND.format(reason))


setup(
    version=re.findall(r"AC_INIT\(\[ebsp\], \[(.+?)\]",
                       Path("configure.ac").read_text())[0],
    # The source also installs where there is neither an index nor NumPy.
    install_requires=["numpy"] if WITH_COMMAND else [],
    ext_modules=[Extension(
        "ebsp.libebsp", sorted(glob("src/client/*.c")),
        depends=["include/ebsp/client.h", *glob("src/client/*.h")],
        include_dirs=["src", "include"],
        define_macros=[("_GNU_SOURCE", None), ("_FILE_OFFSET_BITS", "64")],
        extra_compile_args=["-std=gnu23", "-fvisibility=hidden"])],
    cmdclass={"build_ext": BuildLibrary, "bdist_wheel": WheelForAnyPython},
    options={"build": {"build_base": BUILD}},
)
