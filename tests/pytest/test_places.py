# SPDX-License-Identifier: Apache-2.0
"""Which line of a stack a message names."""
import os
import sys
from types import SimpleNamespace

from ebsp._whereabouts import name_place


def place(module, file, line):
    return SimpleNamespace(f_globals={"__name__": module},
                           f_code=SimpleNamespace(co_filename=file)), line


OWN = place("ebsp._lockstep.files", "/lib/site-packages/ebsp/files.py", 1)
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
