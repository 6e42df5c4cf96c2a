# SPDX-License-Identifier: Apache-2.0
"""The judgement of tests/torch/tools/table.py, and its table in the manual."""
import importlib
import json
import math
import re
from pathlib import Path

import pytest

ALONE = {"movement": [3.0, 4.0], "loss": [2.0]}
WARNING = "ebsp: warning: worker 0: the result differs, because of X"


@pytest.fixture
def table(monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).parents[1] / "torch" / "tools")
    return importlib.import_module("table")


@pytest.mark.parametrize("status, changes, says, holds", [
    (0, {"movement": [3, 4.004]}, "", True),
    (0, {"movement": [3, 4.006]}, "", False),
    (0, {"movement": [3, math.nan]}, "", False),
    (0, {"movement": None}, "", False),
    (0, {"loss": [2.01]}, "", False),
    (1, {}, "", False),
    (0, {"movement": [0, 0]}, "because of X", True),
    (0, {"movement": [0, 0]}, "because of Y", False)])
def test_a_row_is_equal_or_the_run_says_why(table, status, changes, says,
                                            holds):
    result = table.compare(table.ROWS[0]._replace(says=says), ALONE, status,
                           {**ALONE, **changes}, [WARNING])
    assert result["holds"] == holds
    assert result["said"] == ["the result differs, because of X"]


@pytest.mark.parametrize("changed, holds", [
    ("total_flos", True), ("train_loss", False), ("movement", False)])
def test_a_logged_figure_may_differ_if_the_run_names_it(table, changed, holds):
    alone = {**ALONE, "total_flos": [5.0], "train_loss": [2.0]}
    lines = ["ebsp: warning: total_flos differs", "result: not checked, as X"]
    result = table.compare(table.ROWS[0], alone, 0, {**alone, changed: [1.0]},
                           lines)
    assert result["holds"] == holds
    assert result["said"] == ["total_flos differs", lines[1]]


def test_the_manual_has_the_stored_results(table):
    page = table.MANUAL.read_text()
    results = json.loads(table.RESULTS.read_text())
    assert table.enter_table(page, results) == page
    assert table.enter_table(page, {}) != page


def test_each_row_is_a_case(table):
    cases = (table.ROOT / "tests" / "bats" / "tools.bats").read_text()
    assert re.findall("@test (.*)", cases) == [
        f'"{row.name}" {{ row_holds; }}' for row in table.ROWS]


def test_the_table_fits_a_terminal(table):
    """man indents it by 7 of its 80 columns."""
    result = {"version": "1.0", "status": 0, "model": 1e-6, "logged": 1,
              "unequal": ["loss"], "said": [WARNING * 2]}
    for row in table.ROWS:
        text = table.format_row(row, result)
        assert max(map(len, text.splitlines())) <= 72, row.name
