# SPDX-License-Identifier: Apache-2.0
"""usage: make_wheel.py FOLDER NAME VERSION [REQUIREMENT...]

Writes the wheel of a made-up package. Its command NAME prints its version.
A "torch" pretends to have a card for each line of the file ~/card, and to work
on those that name its build.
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
def list_cards():
    with open(os.path.expanduser("~/card")) as file:
        cards = list(file)
    visible = os.getenv("CUDA_VISIBLE_DEVICES")
    return [cards[int(x)] for x in visible.split(",")] if visible else cards
def ones(*shape, device):
    builds = list_cards()[int(device[-1])].split()
    if __version__.partition("+")[2] not in builds:
        raise RuntimeError("no kernel image is available")
    raise RuntimeError("out of memory")
cuda = xpu = types.SimpleNamespace(device_count=lambda: len(list_cards()))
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
