# SPDX-License-Identifier: Apache-2.0
"""Which files of an editable package git ignores."""
import subprocess

import pytest

from ebsp._environment.ignored import Unknown, find_ignored


def make(top, files):
    for name, text in files.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_text(text)


def git(folder, *words):
    subprocess.run(["git", "-C", folder, *words], check=True)


def list_ignored(project, *names):
    source = project / "src"
    found = find_ignored([source / x for x in names], {project, source})
    return {str(x.relative_to(source)) for x in found}


@pytest.mark.parametrize("is_repository", [False, True])
def test_the_rules_of_the_project_hold_for_files_and_links(tmp_path,
                                                           is_repository):
    project, odd = tmp_path / "project", ":(glob)*\n.key"
    make(tmp_path, {"elsewhere": ""})
    make(project, {".gitignore": "*.key\n", "top.key": "", "src/a.py": "",
                   f"src/{odd}": ""})
    for name, target in {"to-key": "../top.key", "inner.key": "a.py",
                         "outer.key": "../../elsewhere"}.items():
        (project / "src" / name).symlink_to(target)
    if is_repository:
        git(project, "init", "-q")
    assert list_ignored(project, "a.py", odd, "to-key", "inner.key",
                        "outer.key") == {odd, "to-key", "outer.key"}


def test_a_tracked_file_and_an_inner_repository_are_not_ignored(tmp_path):
    make(tmp_path, {".gitignore": "*.key\ninner\n", "src/public.key": "",
                    "src/inner/.gitignore": "b.py\n", "src/inner/a.py": "",
                    "src/inner/b.py": ""})
    git(tmp_path, "init", "-q")
    git(tmp_path, "add", "-f", "src/public.key")
    git(tmp_path / "src/inner", "init", "-q")
    assert list_ignored(tmp_path, "public.key", "inner/a.py",
                        "inner/b.py") == {"inner/b.py"}


def test_a_project_that_is_ignored_as_a_whole_has_its_own_rules(tmp_path):
    make(tmp_path, {".gitignore": "*\n", "project/.gitignore": "b.py\n",
                    "project/src/a.py": "", "project/src/b.py": ""})
    git(tmp_path, "init", "-q")
    assert list_ignored(tmp_path / "project", "a.py", "b.py") == {"b.py"}


def test_nothing_passes_if_git_fails(tmp_path):
    make(tmp_path, {".git": "no repository", "src/a.py": ""})
    with pytest.raises(Unknown, match="git cannot tell"):
        list_ignored(tmp_path, "a.py")
