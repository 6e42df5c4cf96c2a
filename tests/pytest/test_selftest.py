# SPDX-License-Identifier: Apache-2.0
"""The verdicts of the self-test, and what its report leaves out."""
from unittest import mock

import pytest

from ebsp.selftest import __main__ as command
from ebsp.selftest.checks import Checks, Skip
from ebsp.selftest.privacy import hide_names
from ebsp.selftest.runs import Failure, Outcome


def test_the_report_has_no_names_addresses_or_paths():
    with mock.patch("socket.gethostname", lambda: "box.example.org"), \
            mock.patch("getpass.getuser", lambda: "ann"):
        assert hide_names(
            "worker 0 (box): `/home/ann/python -m x` of Ann cannot reach "
            "10.0.0.7 or box.example.org: '/home/Ann Lee/x', ~/a.py:3") == (
            "worker 0 (HOST): COMMAND of USER cannot reach "
            "ADDRESS or HOST: PATH, PATH:3")


def make_checks(last):
    runs, alone = mock.Mock(), {"first": [0.0], "last": [1.0]}
    runs.train_alone.return_value = alone
    runs.train.return_value = Outcome([alone, {"last": [last]}], {}, "")
    return Checks(runs, {"device": "cpu", "gpus": []}, is_quick=False)


def test_a_check_fails_if_any_worker_has_another_model():
    assert make_checks(1.0001).cut().startswith("1.0e-04 from the script")
    for last in 1.01, float("nan"):
        with pytest.raises(Failure):
            make_checks(last).cut()
    with pytest.raises(Skip):
        make_checks(1.0).scaler()


def check_gain(slow_seconds):
    """A step takes 10 ms alone, and 20 ms in the first seconds of a run. The
    list has these seconds for each run."""
    def make_result(scene, slow_seconds):
        ends = [0]
        for _ in range(scene.steps):
            ends.append(ends[-1] + (0.02 if ends[-1] < slow_seconds else 0.01))
        return {"ends": ends}

    runs = mock.Mock(
        train_alone=lambda scene, _: make_result(scene, 0),
        train=lambda scene, *_, **options: Outcome(
            [make_result(scene, slow_seconds.pop(0))], {}, ""))
    return Checks(runs, {"device": "cuda", "gpus": ["a"]}, True).gain()


def test_the_gain_is_judged_after_a_useless_worker_had_time_to_rest():
    assert check_gain(slow_seconds=[6]).startswith("1.00 times")
    with pytest.raises(Failure, match="0.50 times"):
        check_gain(slow_seconds=[1000] * 3)


def test_a_low_gain_is_judged_by_the_median_of_three_runs():
    assert "median of 0.50, 1.00, 1.00" in check_gain([1000, 0, 0])
    with pytest.raises(Failure, match="median of 0.50, 0.50, 1.00"):
        check_gain([1000, 0, 1000])


@pytest.mark.parametrize("first, n_folders", [("fine", 0), (Failure("x"), 1)])
def test_an_interrupt_keeps_the_logs_of_a_failure(monkeypatch, tmp_path, first,
                                                  n_folders):
    check = mock.Mock(side_effect=[first, KeyboardInterrupt])
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    monkeypatch.setattr("sys.argv", ["selftest"])
    monkeypatch.setattr(command, "CHECKS", {"a": check, "b": check})
    for name in "Runs", "Checks", "_find_program", "_print_machine":
        monkeypatch.setattr(command, name, mock.Mock())
    assert command.main() == 130
    assert len(list(tmp_path.iterdir())) == n_folders
