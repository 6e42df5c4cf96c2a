# SPDX-License-Identifier: Apache-2.0
"""The judgement of tests/programs, and its table in the manual."""
import importlib
import json
import math
import os
from pathlib import Path

import pytest

GOOD = {"status": 0, "gaps": {"early": 0, "end": 1e-3}, "samples": [3, 1],
        "verdict": "no difference found", "said": [], "missing_files": [],
        "further_files": []}


@pytest.fixture
def load(monkeypatch):
    for folder in "torch/tools", "programs":
        monkeypatch.syspath_prepend(Path(__file__).parents[1] / folder)
    return importlib.import_module


@pytest.mark.parametrize("changes, holds", [
    ({}, True), ({"status": 1}, False), ({"samples": [4, 0]}, False),
    ({"gaps": {"end": 0.002}}, False), ({"gaps": {"end": None}}, False),
    ({"gaps": {"end": 0.2}, "rounding": {"end": 0.1}}, True),
    ({"gaps": {"early": 0.2}, "rounding": {"early": 0, "end": 0.1}}, False),
    ({"verdict": "not checked, because"}, False),
    ({"missing_files": ["a"]}, False), ({"further_files": ["a"]}, False)])
def test_a_row_needs_shared_work_and_the_results_alone(load, changes, holds):
    faults = load("judgement").find_faults(load("catalog").ROWS[0],
                                           {**GOOD, **changes})
    assert (not faults) == holds


@pytest.mark.parametrize("end, gap", [([4, 4], 0.4), ([4], None),
                                      ([4, math.nan], None)])
def test_a_gap_is_a_fraction_of_the_movement(load, end, gap):
    alone = [{"parameters": [1, 1]}, {"parameters": [4, 3]}]
    other = [{"parameters": end, "strides": [[1, 1], [4, 4]]}]
    assert load("judgement").measure_gap(alone, other) == gap


def test_the_best_division_keeps_parts_whole(load):
    gains = map(load("judgement").find_best_gain, (1, 2, 3, 4))
    assert [*gains] == [1, 1, 1.5, 4 / 3]


@pytest.mark.parametrize("validated, saved, seconds", [
    (103, 50, 5), (108, 106, 8), (108, 109, 9)])
def test_the_clock_ends_with_the_last_step_validation_or_file(
        load, tmp_path, validated, saved, seconds):
    trial = load("trial").Trial(load("catalog").ROWS[0], tmp_path / "trial")
    trial.begin()
    step = {"parameters": "", "statistics": ""}
    (trial.folder / "records").write_text("".join(
        json.dumps({"rank": 0, "pid": 1, **x}) + "\n"
        for x in ({"time": 90}, {"time": 100, **step}, {"time": 105, **step},
                  {"time": validated})))
    (trial.work / "model").touch()
    os.utime(trial.work / "model", (saved, saved))
    assert load("judgement").time_run(trial) == seconds


def test_the_manual_has_the_stored_results(load):
    manual = load("manual")
    page = manual.MANUAL.read_text()
    entries = json.loads(manual.RESULTS.read_text())
    assert manual.enter_table(page, entries) == page
    assert manual.enter_table(page, {}) != page
