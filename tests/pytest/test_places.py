# SPDX-License-Identifier: Apache-2.0
"""Which line of a stack a message names."""
import os
import sys
from types import SimpleNamespace

import pytest

from ebsp._script import is_of_script, is_users, name_place


def place(module, file, line):
    return SimpleNamespace(f_globals={"__name__": module},
                           f_code=SimpleNamespace(co_filename=file)), line


OWN = place("ebsp._output.files", "/lib/site-packages/ebsp/files.py", 1)
TOOL = place("tool.save", "/lib/site-packages/tool/save.py", 2)
COMMAND = place("__main__", f"{os.path.dirname(sys.executable)}/tool", 3)
SCRIPT = place("__main__", "project/train.py", 4)


def test_the_users_line_comes_first():
    assert name_place([OWN, TOOL, SCRIPT]) == "train.py:4"


def test_without_one_a_tools_line_comes_before_its_command_and_ebsp():
    assert name_place([OWN, TOOL, COMMAND]) == "save.py:2"


def test_a_script_on_the_command_line_is_the_users(monkeypatch):
    stack = [OWN, TOOL, place("__main__", "<string>", 5)]
    assert name_place(stack) == "save.py:2"
    monkeypatch.setattr(sys, "argv", ["-c"])
    assert name_place(stack) == "<string>:5"


@pytest.mark.parametrize("file, is_own", [
    ("/my-packages/a.py", True), ("/my-packages-2/a.py", True),
    ("/lib/dist-packages/a.py", False), (os.__file__, False),
    (f"{os.path.dirname(sys.executable)}/a.py", False)])
def test_a_module_and_its_lines_have_one_owner(monkeypatch, file, is_own):
    monkeypatch.setitem(sys.modules, file, SimpleNamespace(__file__=file))
    assert is_of_script(file) == is_users(place(file, file, 1)[0]) == is_own


def test_a_package_may_be_installed_beside_the_script(monkeypatch, tmp_path):
    (tmp_path / "tool-1.dist-info").mkdir()
    (tmp_path / "tool-1.dist-info/RECORD").write_text("tool/a.py,sha256=x,1")
    monkeypatch.syspath_prepend(tmp_path)
    assert not is_users(place("tool.a", f"{tmp_path}/tool/a.py", 1)[0])
    assert is_users(place("own.a", f"{tmp_path}/own/a.py", 1)[0])
