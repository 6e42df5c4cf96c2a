# SPDX-License-Identifier: Apache-2.0
"""Saved files and trackers are the lead's, and advice fits the script."""
import os
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from ebsp import _advice
from ebsp._checks.comparison import REMEDIES, Cause
from ebsp._group.group import Group
from ebsp._lockstep import ending
from ebsp._output.files import Files
from ebsp._patch import trackers


def test_no_worker_replaces_what_the_lead_has_saved(tmp_path: Path) -> None:
    def save(who: str, steps: int) -> str:
        workers[who].write_whole(tmp_path / "model", True, True,
                                 lambda to: Path(to).write_text(who), steps)
        return (tmp_path / "model").read_text()

    workers = {x: Files(Mock(leads=x == "lead")) for x in ("lead", "other")}
    assert [save("lead", 1), save("other", 1)] == ["lead", "lead"]
    assert [save("other", 2), save("lead", 2)] == ["other", "lead"]


def test_a_kernel_outlives_its_part_in_the_run(monkeypatch: Any) -> None:
    monkeypatch.setattr(ending, "owns_process", lambda: False)
    monkeypatch.setattr(ending, "exit_now", lambda *_: pytest.fail("ended"))
    end = ending.Ending(Mock(is_active=False, goes_on=False), *[Mock()] * 7)
    with pytest.raises(SystemExit, match="0"):
        end.end_tensors()
    end.leave_to_lead()


def test_a_run_of_wandb_begins_with_the_lead() -> None:
    class Run:
        def __init__(self, mode: str = "offline") -> None:
            self.disabled, self.logged = mode == "disabled", []
            wandb.run, wandb.log, self.finish = self, self.log, Mock()

        def log(self, value: int) -> None:
            self.logged.append(value)

    wandb, leads = SimpleNamespace(__name__="wandb", init=Run), False
    trackers.guard(wandb, lambda: leads)
    run = wandb.init()
    wandb.log(1)
    assert run.disabled
    leads = True
    wandb.log(2)
    run.log(3)
    assert not run.disabled and wandb.run.logged == [2, 3]


def test_a_run_of_mlflow_begins_with_the_lead() -> None:
    real, leads = Mock(), False
    mlflow = SimpleNamespace(
        __name__="mlflow", active_run=lambda: None, end_run=lambda: None,
        start_run=real.start, log_param=real.param, log_metric=real.metric)
    trackers.guard(mlflow, lambda: leads)
    with mlflow.start_run("ended"):
        mlflow.log_param(1)
    with mlflow.start_run("open"):
        mlflow.log_param(2)
        mlflow.log_metric(3)
        assert not real.mock_calls
        leads = True
        mlflow.log_metric(4)
    assert [x.args[0] for x in real.mock_calls] == ["open", 2, 4]


def test_a_file_of_tensorboard_begins_with_the_lead(tmp_path: Path) -> None:
    kind, leads = Mock(), False
    module = SimpleNamespace(__name__="writer", EventFileWriter=kind)
    trackers.guard(module, lambda: leads)
    writer = module.EventFileWriter(tmp_path / "log")
    writer.add_event(1)
    writer.flush()
    assert not kind.called and (tmp_path / "log").is_dir()
    leads = True
    writer.add_event(2)
    kind().add_event.assert_called_once_with(2)


def test_a_new_lead_opens_a_tracker_that_the_script_has_derived() -> None:
    module = pytest.importorskip("transformers.trainer_callback",
                                 reason="needs: transformers")
    from ebsp._integrations.hugging_face.transformers import open_reporters

    class Own(module.TrainerCallback):
        def on_train_begin(self, *args: Any, **options: Any) -> None:
            begun.append(type(self))

    class Derived(Own, module.PrinterCallback):
        pass

    begun: list[type] = []
    open_reporters(Mock(callback_handler=module.CallbackHandler(
        [Own, Derived], None, None, None, None)))
    assert begun == [Derived]


@pytest.mark.parametrize("module, guard, line", [
    ("_integrations.hugging_face.adapter", "process_zero",
     "ebsp.join(trainer)"),
    ("_integrations.lightning.strategy", "trainer.is_global_zero",
     "Strategy()"),
    ("_auto.fabric", "fabric.is_global_zero",
     "before fabric.setup")])
def test_advice_fits_an_unchanged_script(
        monkeypatch: Any, module: str, guard: str, line: str) -> None:
    package = Path(_advice.__file__).parent
    assert (package / f"{module.replace('.', '/')}.py").exists()
    monkeypatch.setattr(_advice, "PACKAGE", "_ebsp_of_run")
    monkeypatch.setattr(_advice, "_tool", None)
    exec("join()", {"__name__": module, "join": _advice.note_join})
    assert guard in _advice.leave_to_lead()
    assert _advice.complete_advice(_advice.leave_to_lead()) is None
    client = Mock()
    Group(client, Mock()).warn("write `ebsp.sum(total)`")
    assert client.report.call_count == 2
    assert line in client.report.call_args.args[1]


@pytest.mark.parametrize("is_resumed", [False, True])
def test_an_old_trainer_that_is_resumed_deletes_no_earlier_checkpoint(
        is_resumed, tmp_path, monkeypatch):
    pytest.importorskip("torch", reason="needs: torch")
    from ebsp._integrations.hugging_face import transformers4

    class Trainer:
        args = SimpleNamespace(output_dir=tmp_path,
                               load_best_model_at_end=True)

        def _sorted_checkpoints(self):
            return sorted(map(str, tmp_path.iterdir()))

        def _save_checkpoint(self, step):
            (tmp_path / f"checkpoint-{step}").touch()
            for old in self._sorted_checkpoints()[:-1]:
                os.remove(old)

    trainer, run = Trainer(), Mock()
    trainer._save_checkpoint(1)
    monkeypatch.setenv("EBSP_RESUMED", str(int(is_resumed)))
    monkeypatch.setattr(transformers4._process, "current", lambda: run)
    transformers4.spare_earlier_checkpoints(trainer)
    for step in 2, 3:
        trainer._save_checkpoint(step)
    assert sorted(os.listdir(tmp_path)) == [
        *["checkpoint-1"] * is_resumed, "checkpoint-3"]
    assert run.group.doubt.called == is_resumed


@pytest.mark.parametrize("cause", list(Cause))
def test_an_unchanged_loop_is_told_no_function_of_ebsp_for_its_loss(
        monkeypatch: Any, cause: Cause) -> None:
    advice = REMEDIES[cause].for_loop
    assert _advice.fit_loop(advice) == advice
    monkeypatch.setattr(_advice, "PACKAGE", "_ebsp_of_run")
    assert "ebsp." not in _advice.fit_loop(advice)
