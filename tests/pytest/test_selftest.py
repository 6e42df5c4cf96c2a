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


def run_race(monkeypatch, together, parts=(), gpus="7,3"):
    """GPU 3 and a large part need 10 ms for a step, and any other card 25 ms.
    Returns the finding, and what each process was given."""
    def race(plan, ranks, launcher=()):
        started.append((plan, ranks))
        is_fast = (plan["parts"] == [50] if parts
                   else ranks[0]["CUDA_VISIBLE_DEVICES"] == "3")
        seconds = (together if launcher else 0.008 if len(ranks) > 1
                   else 0.01 if is_fast else 0.025)
        return {"marks": [(i, i * seconds + min(i, 4)) for i in range(10)],
                "output": "1.30 times as fast as worker 0 alone"}

    started = []
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", gpus)
    runs = mock.Mock(race=race, make_folder=lambda: "pipes")
    machine = {"device": "cuda", "gpus": gpus.split(",")}
    return Checks(runs, machine, False, parts).loop(), started


def test_the_race_gives_the_faster_card_the_lead_and_its_share(monkeypatch):
    finding, (*_, (_, of_ebsp), (plan, of_ddp)) = run_race(monkeypatch, 0.0075)
    assert finding == (
        "1.33 times as fast as the faster card alone (10 ms a step), of 1.40 "
        "at most; the run's estimate from its start: 1.30; DDP has 1.25")
    assert [x["CUDA_VISIBLE_DEVICES"] for x in of_ebsp + of_ddp] == [
        "3,7", "3", "7"]
    assert plan["share"] == pytest.approx(1 / 1.4)
    with pytest.raises(Failure, match="0.50 times"):
        run_race(monkeypatch, 0.02)
    with pytest.raises(Skip, match="two GPUs, or --parts"):
        run_race(monkeypatch, 0.01, gpus="7")


def test_a_race_on_parts_has_a_service_of_its_own(monkeypatch, tmp_path):
    service = tmp_path / "nvidia-cuda-mps-control"
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(Failure, match="does not start"):
        run_race(monkeypatch, 0.01, (20, 50), "7")
    service.write_text('#!/bin/sh\n[ $# = 1 ] || read -r order\n'
                       'echo "$1$order $CUDA_MPS_PIPE_DIRECTORY" >>"$0.log"\n')
    service.chmod(0o755)
    _, started = run_race(monkeypatch, 0.01, (20, 50), "7")
    assert [plan["parts"] for plan, _ in started] == [
        [20], [50], [50, 20], [50, 20]]
    assert {x["CUDA_MPS_PIPE_DIRECTORY"] for _, ranks in started
            for x in ranks} == {"pipes"}
    assert service.with_suffix(".log").read_text() == "-d pipes\nquit pipes\n"
