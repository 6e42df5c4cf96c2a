# SPDX-License-Identifier: Apache-2.0
"""A script that is started again, or follows a lost lead, loses no best model.
"""
import contextlib
import importlib
import math
import os
import pickle
import shutil
import sys
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import numpy as np
import pytest

from ebsp._output.earlier import EarlierModels
from ebsp._output.files import Files
from ebsp._state.kept import KeptNumbers


def test_a_successor_takes_only_the_numbers_that_it_has_not_changed():
    lead = KeptNumbers([{"best": np.float32(0.5), "total": 7, "name": "a"},
                        SimpleNamespace(score=2, waited=1)])
    metrics = {"best": math.inf, "total": 3, "name": "b"}
    stopping = SimpleNamespace(score=None, waited=0)
    member = KeptNumbers([metrics, stopping])
    assert lead.write() is None
    lead.note_evaluation()
    member.read(lead.write())
    assert lead.write() is None
    assert metrics["best"] == math.inf
    metrics["total"] += 1
    member.take_over()
    assert metrics == {"best": 0.5, "total": 4, "name": "b"}
    assert vars(stopping) == {"score": 2, "waited": 1}


def dump(text, name):
    with open(name, "wb") as file:
        pickle.dump(text, file, 2)


def save_whole(files, text):
    files.write_whole("best", True, True, lambda name: dump(text, name))


def save_open(files, text):
    dump(text, "best")


def save_renamed(files, text):
    dump(text, "new")
    os.replace("new", "best")


def save_copied(files, text):
    dump(text, "new")
    shutil.copyfile("new", "best")
    os.remove("new")


@pytest.fixture
def start(tmp_path, monkeypatch):
    """Returns the files of a new process of the script, and its group. The
    process before it ends."""
    def start(is_founder, is_misled=None):
        end()
        groups.append(Mock(is_over=False))
        files = Files(groups[-1])
        files.watch()
        files.keep_earlier(is_founder, is_misled)
        return files, groups[-1]

    def end():
        for group in groups:
            group.is_over = True

    groups = []
    monkeypatch.chdir(tmp_path)
    for name in "safetensors", "safetensors.numpy", "safetensors.torch":
        with contextlib.suppress(ImportError):  # later tests get it unwrapped
            module = importlib.import_module(name)
            monkeypatch.setattr(module, "serialize_file",
                                module.serialize_file)
    yield start
    end()


def read_copies():
    return [pickle.loads(path.read_bytes())
            for path in sorted(Path().glob("*.earlier-*"))]


@pytest.mark.parametrize("save",
                         [save_whole, save_open, save_renamed, save_copied])
def test_each_restart_keeps_the_model_from_before(start, save):
    dump("first", "best")
    for seconds, text in enumerate(["second", "third"]):
        os.utime("best", (seconds, seconds))
        files, group = start(is_founder=False)
        save(files, "soon replaced")
        save(files, text)
        assert "is kept as" in group.warn.call_args_list[0].args[0]
    assert read_copies() == ["first", "second"]
    assert pickle.loads(Path("best").read_bytes()) == "third"


def test_several_copies_get_one_warning(start):
    for name in "ab":
        dump(name, name)
    _, group = start(is_founder=False)
    for name in "ab":
        dump("new", name)
    assert read_copies() == ["a", "b"]
    assert len({call.args for call in group.warn.call_args_list}) == 1


@pytest.mark.parametrize("is_dealt", [False, True])
@pytest.mark.parametrize("is_imported_late", [False, True])
def test_a_restart_keeps_a_file_of_safetensors(start, monkeypatch, is_dealt,
                                               is_imported_late):
    def import_library():
        return pytest.importorskip("safetensors.numpy",
                                   reason="needs: safetensors")

    def save(value):
        import_library().save_file({"w": np.full(1, value)}, Path("best"))

    save(1)
    os.utime("best", (0, 0))
    if is_imported_late:
        monkeypatch.delitem(sys.modules, "safetensors.numpy")
    if is_dealt:
        EarlierModels(True, Mock(), "").watch_saves()
    else:
        start(is_founder=False)
    save(2)
    save(3)
    assert [import_library().load_file(name)["w"].item()
            for name in sorted(os.listdir())] == [3, 1]


def test_neither_a_log_nor_the_model_of_another_run_is_copied(start):
    dump("of another run", "best")
    os.utime("best", (0, 0))
    files, group = start(is_founder=True)
    group.call_on_taking_lead.call_args.args[0]()
    save_whole(files, "first")
    Path("log").write_text("epoch 0")
    os.utime("log", (0, 0))
    start(is_founder=False)
    Path("log").write_text("epoch 1")
    assert sorted(os.listdir()) == ["best", "log"]


@pytest.mark.parametrize("is_misled", [False, True])
def test_only_a_misled_script_gets_copies_of_all_that_it_loses(start,
                                                               is_misled):
    os.makedirs("folder/inner")
    for name in "replaced", "removed", "folder/inner/file":
        Path(name).write_text(name)
    is_on = [is_misled]
    start(False, lambda: is_on[0])
    Path("replaced").write_text("new")
    os.remove("removed")
    shutil.rmtree("folder")
    is_on[0] = False
    assert sorted(x.read_text() for x in Path().rglob("*")
                  if x.is_file() and ".earlier-" in str(x)) == [
        "folder/inner/file", "removed", "replaced"] * is_misled
