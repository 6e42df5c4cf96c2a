# SPDX-License-Identifier: Apache-2.0
"""usage: make_wheel.py FOLDER NAME VERSION [REQUIREMENT...]

Writes the wheel of a made-up package. Its command NAME prints its version.
A "torch" pretends to have a card if its build is in the file ~/card.
"""
import sys
import zipfile

MODULE = """
__version__ = {version!r}
def main():
    print({name!r}, __version__)
"""
TORCH = """
import os, types
def ones(*args, **options):
    with open(os.path.expanduser("~/card")) as card:
        if __version__.partition("+")[2] not in card.read().split():
            raise RuntimeError("no kernel image is available")
    raise RuntimeError("out of memory")
cuda = types.SimpleNamespace(device_count=lambda: 1)
"""


def write(folder, name, version, *requirements):
    module = name.replace("-", "_")
    info = f"{module}-{version}.dist-info"
    files = {
        f"{module}/__init__.py": MODULE.format(name=name, version=version)
        + TORCH * (name == "torch"),
        f"{info}/METADATA":
        f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n"
        + "".join(f"Requires-Dist: {x}\n" for x in requirements),
        f"{info}/WHEEL":
        "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        f"{info}/entry_points.txt":
        f"[console_scripts]\n{name} = {module}:main\n"}
    files[f"{info}/RECORD"] = "".join(f"{x},,\n"
                                      for x in [*files, f"{info}/RECORD"])
    with zipfile.ZipFile(f"{folder}/{module}-{version}-py3-none-any.whl",
                         "w") as wheel:
        for path, text in files.items():
            wheel.writestr(path, text)


if __name__ == "__main__":
    write(*sys.argv[1:])
