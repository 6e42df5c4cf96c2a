# SPDX-License-Identifier: Apache-2.0
"""What the package reads in the syntax tree of a script."""
import sys

import pytest

from ebsp import _process, _script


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


@pytest.mark.parametrize("line, expected", [
    ("list(x)  # 1 / len(x)", [False, False]),
    ("len(x) / 2", [False, False]),
    ("n = 1; n /= len(x)", [True, False]),
    ("1 / len(x.dataset)", [True, True])])
def test_a_division_by_a_length_is_found(script, line, expected):
    class Loader(list):
        dataset = property(lambda self: self)

        def __len__(self):
            caller = sys._getframe(1)
            found[:] = [bool(_script.find_division(caller, is_by_samples))
                        for is_by_samples in (False, True)]
            return 1

    found = []
    script.write_text(line)
    exec(compile(line, str(script), "exec"), {"x": Loader()})
    assert found == expected
