# SPDX-License-Identifier: Apache-2.0
"""Where files lie is no part of what the workers compare."""
import sys
from types import ModuleType

import pytest

from ebsp import _locations, _script, _sketches
from ebsp._data.bookmarks import digest_batch

np = pytest.importorskip("numpy", reason="needs: numpy")


def describe(value):
    """As a sample of a data set, and in the mini-batch of a stream."""
    return (_sketches.sum_up([_sketches.split({"x": value})]),
            digest_batch({"x": [value]}))


@pytest.mark.parametrize("here, there", [
    ("/home/a/My Data/1.jpg", "/mnt/sets/1.jpg"),
    ("data/train/1.jpg", "../sets/1.jpg"),
    ("file:///home/a/1.jpg", "~/1.jpg"),
    ("/home/a/coco", "/mnt/coco-2017.1/"),
    ("image 1/9 /home/a/1.jpg: ", "image 1/9 /mnt/1.jpg: "),
    (b"/home/a/1.jpg", b"/home/b/1.jpg"),
    (np.array(["/a/1.jpg"]), np.array(["/home/b/1.jpg"])),
    ({"meta": [("/a/1.jpg", 3)]}, {"meta": [("/b/1.jpg", 3)]})])
def test_a_sample_may_hold_any_path_to_its_file(here, there):
    assert describe(here) == describe(there)


@pytest.mark.parametrize("here, there", [
    ("/a/1.jpg", "/a/2.jpg"), ("<s>yes</s>", "<s>no</s>"), ("1/2", "3/2"),
    ("cats and/or dogs.Yes", "mice and/or dogs.Yes"), ("/* a */\n/", "/\n/")])
def test_other_files_and_texts_still_differ(here, there):
    assert all(a != b for a, b in zip(describe(here), describe(there)))


def add_module(monkeypatch, name, file, text):
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    monkeypatch.setitem(sys.modules, name, ModuleType(name))
    sys.modules[name].__file__ = str(file)


@pytest.fixture
def digest_main(tmp_path, monkeypatch):
    def digest(name, text):
        add_module(monkeypatch, "__main__", tmp_path / "bin" / name, text)
        return _script.digest_code()

    monkeypatch.chdir(tmp_path)
    return digest


def test_a_script_may_name_any_python(digest_main):
    first = digest_main("fit", "#!/home/a/python\nx = 1\n")
    assert first == digest_main("fit", "#!/opt/python3.12\nx = 1\n")
    assert first != digest_main("fit", "#!/home/a/python\nx = 2\n")


def test_any_installer_may_have_written_a_command(digest_main, tmp_path,
                                                  monkeypatch):
    package = tmp_path / "site" / "tool-1.dist-info"
    package.mkdir(parents=True)
    (package / "entry_points.txt").write_text(
        "[console_scripts]\nfit = tool.cli:main\n")
    monkeypatch.syspath_prepend(package.parent)
    call = "from tool.cli import main\nmain()\n"
    first = digest_main("fit", f"#!/a/python\nimport re\n{call}")
    assert first == digest_main("fit", f"#!/bin/sh\n'''exec' x\n' '''\n{call}")
    assert first != digest_main("fit", "#!/a/python\nimport other\n")


def test_a_module_of_the_folder_may_be_installed_elsewhere(
        digest_main, tmp_path, monkeypatch):
    found = []
    for folder, text in (".", "x = 1"), ("site", "x = 1"), ("old", "x = 0"):
        add_module(monkeypatch, "own", tmp_path / folder / "own.py", text)
        found.append(digest_main("fit", "import own"))
    assert found[0] == found[1] != found[2]


def test_each_module_has_a_hash_of_the_file_that_was_loaded(
        digest_main, tmp_path, monkeypatch):
    digest_main("fit", "import own")
    found = [dict(_script.digest_sources())]
    for folder, text in (".", "x = 1"), ("site", "x = 1"), ("old", "x = 0"):
        add_module(monkeypatch, "own", tmp_path / folder / "own.py", text)
        found.append(dict(_script.digest_sources()))
    assert found[0].items() < found[1].items() == found[2].items()
    assert found[3] != found[1] and found[3].keys() == found[1].keys()


def test_a_run_of_an_earlier_release_keeps_its_hashes(monkeypatch):
    monkeypatch.setenv("EBSP_COMPARES_FOLDERS", "1")
    assert _locations.strip(["/a/1.jpg"]) == ["/a/1.jpg"]
    assert _locations.strip_source("fit", b"#!a\n") == b"#!a\n"
