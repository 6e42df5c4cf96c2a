# SPDX-License-Identifier: Apache-2.0
"""Whether another part of a run's command uses ebsp."""
import sys

import pytest

from ebsp import _command


@pytest.fixture
def uses_ebsp(tmp_path, monkeypatch):
    """Judges a command in a folder whose lora.py and main.py import ebsp."""
    folder = tmp_path / "my-packages"

    def judge(line, files):
        for name, text in {"lora.py": "import os, ebsp.torch",
                           "main.py": "from ebsp import join",
                           **files}.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text)
        monkeypatch.setattr(sys, "path", [str(folder), *sys.path])
        monkeypatch.setattr(_command._script, "list_files", list)
        monkeypatch.setattr(_command, "_list_commands",
                            lambda: [(line, str(folder))])
        return _command._search.__wrapped__(())[0]

    return judge


@pytest.mark.parametrize("line, files", [
    ("sh -c python3 a.py && python3 lora.py", {}),
    ("python3 -um main", {}),
    ("python3 -m pkg", {"pkg/__main__.py": "from . import (\n  a,\n  b)",
                        "pkg/b.py": "if True: import ebsp"}),
    ("python3 -c import sys; import ebsp", {}),
    ("sh -c python3 -c 'import lora'", {}),
    ("sh a.sh", {"a.sh": 'echo $#; python3 "$here/lora.py"'}),
    ("make", {"Makefile": "all:\n\tpython3 lora.py"}),
    ("python3 a.py", {"a.py": 'os.system("python3 lora.py")'}),
    ("python3 a.py", {"a.py": 'run([python, "-m", "lora"])'}),
    ("python3 a.py", {"a.py": 'x = """\n"""\nimport ebsp\ny = """\n"""'}),
    ("./a", {"a": "#!/usr/bin/env python3\nimport lora as x"}),
    ("./a", {"a": "\x7fELF\0ebsp_open\0libebsp.so.1\0"})])
def test_a_part_that_joins_is_found(uses_ebsp, line, files):
    assert uses_ebsp(line, files)


@pytest.mark.parametrize("line, files", [
    ("python3 a.py --method lora --revision main", {"a.py": ""}),
    ("python3 plain/lora.py", {"plain/lora.py": ""}),
    ("python3 a.py", {"a.py": "import peft as lora, ebsp_notes"}),
    ("python3 a.py", {"a.py": "import b", "b.py": "import a  # 'lora.py'"}),
    ("python3 a.py", {"a.py": "'''See python3 lora.py:\nimport ebsp\n'''"}),
    ("python3 a.py notes.txt", {"notes.txt": "import ebsp"}),
    ("sh a.sh", {"a.sh": "main() { python3 a.py; }\nmain"}),
    ("venv/bin/accelerate launch a.py", {
        "venv/bin/accelerate": "#!/bin/python\nfrom cli import main\nmain()"}),
    ("python3 venv/site-packages/a.py", {
        "venv/site-packages/a.py": "import main"}),
    ("sh -c ./ebsp data where", {"ebsp": "\x7fELF\0libebsp.so.1\0"})])
def test_files_that_do_not_run_or_join_do_not_count(uses_ebsp, line, files):
    assert not uses_ebsp(line, files)
