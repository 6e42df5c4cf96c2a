# SPDX-License-Identifier: Apache-2.0
"""What the package reads in the syntax tree of a script."""
import sys

import pytest

from ebsp import _process, _script
from ebsp._dealt import watch


@pytest.fixture
def script(tmp_path, monkeypatch):
    path = tmp_path / "train.py"
    monkeypatch.setattr(_script, "list_files", lambda: [str(path)])
    monkeypatch.setattr(_process, "_has_told_rank", False)
    _script.mentions_rank.cache_clear()
    yield path
    _script.mentions_rank.cache_clear()


@pytest.mark.parametrize("text, expected", [
    ("import ebsp.torch\nebsp.torch.rank()", True),
    ("import ebsp.torch as eb\neb.rank()", True),
    ("from ebsp import torch as eb\neb.rank()", True),
    ("from ebsp import (join,\n    rank as me)", True),
    ("from ebsp import *\nrank()", True),
    ('os.environ["EBSP_RANK"] == "0"', True),
    ('os.system(f"touch {name}-$EBSP_RANK")', True),
    ('os.getenv("EBSP_RANK", "0") == "0"', False),
    ('"""Needs no EBSP_RANK."""\nimport ebsp  # no ebsp.rank()', False),
    ("import ebsp\nrank = options.rank", False)])
def test_a_question_for_the_rank_is_found(script, text, expected):
    script.write_text(text)
    assert _process.tells_workers_apart() == expected


def test_a_call_counts_that_the_source_does_not_show(script):
    script.write_text("import ebsp")
    assert not _process.tells_workers_apart()
    _process.rank()
    assert _process.tells_workers_apart()


def execute(script, text, **names):
    script.write_text(text)
    exec(compile(text, str(script), "exec"), names)


@pytest.mark.parametrize("line, expected", [
    ("list(x)  # 1 / len(x)", [False, False, False]),
    ("len(x) / 2", [True, False, False]),
    ("n = 1; n /= len(x)", [True, True, False]),
    ("1 / len(x.dataset)", [True, True, True])])
def test_a_division_by_a_length_is_found(script, line, expected):
    class Loader(list):
        dataset = property(lambda self: self)

        def __len__(self):
            caller = sys._getframe(1)
            found[:] = [bool(_script.find_use(caller, x)) for x in uses]
            return 1

    found = []
    uses = _script.LENGTH, _script.DIVISION, _script.DIVISION_BY_SAMPLES
    execute(script, line, x=Loader())
    assert found == expected


def test_only_divisions_before_an_evaluation_are_named(script, monkeypatch):
    places = []
    monkeypatch.setattr(watch, "_warn_of_length", places.append)
    execute(script, """\
def train():
    check(sys._getframe(), data)
    1 / len(data), 1 / size, 1 / other
    if False:
        with torch.no_grad():
            1 / len(data)
train()""", check=watch.check_divisions, sys=sys, data="abc", size=3, other=2)
    assert places == [f"{script}:3: len(data)", f"{script}:3: size"]
