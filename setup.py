# SPDX-License-Identifier: Apache-2.0
"""Builds the client library into the Python package, with only a C compiler.

ctypes loads the library, so one wheel serves every release of Python 3.
"""
import os
import re
import stat
import sys
from glob import glob
from pathlib import Path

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
For both, run `./quickstart wheel` in the source, and install that wheel.
"""


def tell_user(text):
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


class BuildLibrary(build_ext):
    def get_ext_filename(self, fullname):
        return os.path.join(*fullname.split(".")) + ".so.1"


class WheelForAnyPython(bdist_wheel):
    def get_tag(self):
        return "py3", "none", super().get_tag()[2]

    def run(self):
        super().run()
        if not WITH_COMMAND:
            tell_user(NO_COMMAND)


setup(
    version=re.search(r"AC_INIT\(\[ebsp\], \[(.+?)\]",
                      Path("configure.ac").read_text())[1],
    # The source also installs where there is neither an index nor NumPy.
    install_requires=["numpy"] if WITH_COMMAND else [],
    ext_modules=[Extension(
        "ebsp.libebsp", sorted(glob("src/client/*.c")),
        depends=["include/ebsp/client.h", *glob("src/client/*.h")],
        include_dirs=["src", "include"],
        define_macros=[("_GNU_SOURCE", None), ("_FILE_OFFSET_BITS", "64")],
        extra_compile_args=["-std=gnu11", "-fvisibility=hidden"])],
    cmdclass={"build_ext": BuildLibrary, "bdist_wheel": WheelForAnyPython},
    # "build" belongs to autotools.
    options={"build": {"build_base": "build-python"}},
)
