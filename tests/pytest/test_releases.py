# SPDX-License-Identifier: Apache-2.0
"""What ebsp does when a release of a library changes a name or an argument.
The tests alter the classes of the installed libraries."""
import ast
import importlib
import operator
import socket
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from test_structure import MODULES, PACKAGE, has_patches

from ebsp import Error
from ebsp._lockstep.evaluation import Evaluation
from ebsp._patch import names
from ebsp._patch.names import Convenience


def need(module):
    return pytest.importorskip(module, reason=f"needs: {module}")


def ours(library):
    name, = (x for x in MODULES if has_patches(x) and Path(x).stem == library)
    return importlib.import_module(f"ebsp.{name[:-3].replace('/', '.')}")


@pytest.fixture(autouse=True)
def forget_checks(monkeypatch):
    monkeypatch.setattr(names, "lacking", {})
    monkeypatch.setattr(names, "_checked", {})


@pytest.fixture
def transformers(tmp_path):
    package, model = need("transformers"), need("torch").nn.Linear(1, 1)
    return package.Trainer(model, package.TrainingArguments(
        tmp_path, use_cpu=True, include_num_input_tokens_seen="all"))


@pytest.fixture
def lightning():
    package = need("lightning")
    trainer = package.Trainer(accelerator="cpu", logger=False)
    trainer.strategy.connect(package.LightningModule())
    return trainer


@pytest.fixture
def check_with(request, monkeypatch):
    """Checks a trainer after a method has been replaced, or deleted."""
    def check(library, path, method):
        trainer = request.getfixturevalue(library)
        kind = type(operator.attrgetter(path)(trainer).__self__)
        if method:
            monkeypatch.setattr(kind, path.split(".")[-1], method)
        else:
            monkeypatch.delattr(kind, path.split(".")[-1])
        ours(library).check(trainer)

    return check


@pytest.mark.newest
@pytest.mark.parametrize("library, path, method, error", [
    ("transformers", "_run_epoch", lambda self, epoch, n_steps: 0,
     r"Trainer._run_epoch\(epoch=.*unexpected .* 'steps_in_epoch'"),
    ("transformers", "training_step", lambda self, model, inputs, n, scale: 0,
     "training_step.*required argument: 'scale'"),
    ("transformers", "training_step",
     lambda self, model, inputs, scale=1, num_items_in_batch=None: 0,
     "'num_items_in_batch' has moved"),
    ("transformers", "get_batch_samples", lambda self, batches, n: 0,
     "get_batch_samples.*too many"),
    ("lightning", "_checkpoint_connector.dump_checkpoint",
     lambda self, only_weights=False: 0, "'weights_only'.*Lightning 2")])
def test_an_argument_that_ebsp_cannot_serve_is_named(check_with, library, path,
                                                     method, error):
    with pytest.raises(Error, match=error):
        check_with(library, path, method)


@pytest.mark.newest
@pytest.mark.parametrize("library, path, method, lost", [
    ("transformers", "training_step", lambda self, net, x, n, new=1: 0, []),
    ("transformers", "training_step", lambda self, *args, **options: 0, []),
    ("transformers", "_save_checkpoint", lambda self, a, b, new: 0, []),
    ("transformers", "_evaluate", None, ["EVALUATION"]),
    ("transformers", "floating_point_ops", lambda self, inputs, new: 0,
     ["OPERATIONS"]),
    ("transformers", "_track_num_input_tokens", None, ["TOKENS"]),
    ("lightning", "fit_loop.advance", lambda self, new=None: 0, []),
    ("lightning", "_logger_connector.log_metrics", None, ["EVALUATION"])])
def test_other_changes_cost_at_most_a_convenience(check_with, library, path,
                                                  method, lost):
    check_with(library, path, method)
    assert [x.name for x in names.lacking] == lost
    assert all(path in reason for reason in names.lacking.values())


@pytest.mark.newest
def test_a_callback_of_the_script_needs_the_tokens(check_with, transformers):
    class Stop(need("transformers").TrainerCallback):
        pass

    transformers.add_callback(Stop)
    with pytest.raises(Error, match="needs Trainer._track_num_input_tokens,"):
        check_with("transformers", "_track_num_input_tokens", None)


@pytest.mark.newest
def test_the_other_figures_are_still_counted_and_restored(check_with,
                                                          transformers):
    library, trainer = ours("transformers"), transformers
    del trainer.current_flos
    check_with("transformers", "floating_point_ops", None)
    names.lacking[Convenience.LOSS] = "it has no _tr_loss before it trains"
    library.stop_counting(trainer)
    work = library.count_work(trainer, {"input_ids": need("torch").ones(2, 3)})
    library.add_work(trainer, [work, library.Work(9.0, 3, 3)])
    library.add_loss(trainer, 1)
    record = library.describe(trainer)
    trainer.state.num_input_tokens_seen = 0
    library.restore(trainer, record)
    assert trainer.state.num_input_tokens_seen == 9


@pytest.mark.newest
def test_accelerate_and_fabric_are_checked_with_arguments(monkeypatch):
    fabric = need("lightning.fabric")
    monkeypatch.setattr(need("accelerate").Accelerator, "_do_sync",
                        lambda self, force: 0)
    monkeypatch.setattr(fabric.Fabric, "no_backward_sync", lambda self: 0)
    with pytest.raises(Error, match=r"needs \S+_do_sync[^]]*'force'], which"):
        names.check("accelerate", ours("accelerate").list_names())
    with pytest.raises(Error, match=r"needs \S+backward_sync[^]]*], which"):
        ours("fabric").check(fabric)


def test_pytorch_is_checked_with_arguments(monkeypatch):
    pinning = need("torch").utils.data._utils.pin_memory
    ours("pytorch").check()
    ours("ddp").check()
    monkeypatch.setattr(pinning, "pin_memory", lambda data, stream: 0)
    with pytest.raises(Error, match=r"pin_memory\(data\) .*'stream'"):
        ours("pytorch").check()


@pytest.mark.parametrize("args, options, expected", [
    ((1,), {}, (-1, 0, None)), ((1, 2, 3), {}, (-1, 2, 3)),
    ((1,), {"new": 3}, (-1, 0, 3)),
    ((), {"inputs": 1, "count": 2, "new": 3}, (-1, 2, 3))])
def test_a_new_argument_goes_past_the_wrapper(args, options, expected):
    library = SimpleNamespace(
        step=lambda inputs, count=0, new=None: (inputs, count, new))
    names.wrap(library, "step", lambda own, x, n=0: own(-x, n))
    assert library.step(*args, **options) == expected


@pytest.mark.parametrize("version, is_named", [
    ("2.9.1", False), ("2.16.7+cu130", False), ("(unknown)", False),
    ("2.17.0.dev1", True), ("10.0", True)])
def test_a_newer_release_is_named(monkeypatch, version, is_named):
    monkeypatch.setitem(names.TESTED, "some", ("Some", "1.13 and 2.16"))
    monkeypatch.setitem(sys.modules, "some",
                        SimpleNamespace(__version__=version))
    names.check("some", [])
    assert names.describe_untested() == (
        f"any changes in the untested Some {version}" if is_named else "")


@pytest.mark.parametrize("is_able, n_newcomers, waits", [
    (True, 0, True), (False, 0, False), (True, 1, False)])
def test_an_evaluation_waits_only_for_members_that_have_agreed(
        is_able, n_newcomers, waits):
    group = Mock(size=2, n_changes=0, gather=lambda _, x: {0: x, 1: is_able})
    group.call.return_value.counts = False
    replica, evaluate = Mock(generators=Mock(save=dict)), Mock()
    evaluation = Evaluation(group, replica, Mock(), Mock(), Mock())
    evaluation.agree(True)
    group.n_changes += n_newcomers
    evaluation.run(evaluate)
    assert (group.call.called, evaluate.call_count) == (waits, 1)


def test_a_subclass_that_passes_all_on_hides_no_change():
    class Base:
        def step(self, model, inputs):
            pass

    class Derived(Base):
        def step(self, *args, **options):
            pass

    names.check("torch", [names.present(Derived(), "step(model, inputs)")])
    with pytest.raises(Error, match="has moved"):
        names.check("torch", [names.present(Derived(), "step(inputs, model)")])


def start_old_python(code, *words, **options):
    return subprocess.run(
        [sys.executable, "-Bc", "import runpy, sys; sys.version_info = 3, 9; "
         f"site = 'ebsp/_site'; {code}", *words], cwd=PACKAGE.parent,
        capture_output=True, text=True, **options)


@pytest.mark.parametrize("code", [
    "import ebsp", "runpy.run_path(f'{site}/ebsp_env.py', None, '__main__')"])
def test_a_python_that_is_too_old_gets_one_sentence(code):
    ended = start_old_python(code, "giver", "1", stdin=subprocess.DEVNULL)
    assert ended.returncode == 1 and ended.stderr.count("\n") == 1
    assert ended.stderr.startswith("ebsp needs Python 3.10 or later")


def test_the_engine_sends_that_sentence_to_its_worker():
    ours, theirs = socket.socketpair()
    with ours, theirs:
        start_old_python(
            "runpy.run_path(f'{site}/ebsp_engine.py', None, '__main__')",
            str(theirs.fileno()), pass_fds=[theirs.fileno()], timeout=60)
        assert b"ebsp needs Python 3.10" in ours.recv(999, socket.MSG_DONTWAIT)


def test_the_files_that_say_it_have_no_syntax_of_a_later_python():
    for pattern in "_site/*", "__init__", "_versions", "_engine/channel":
        for file in PACKAGE.glob(f"{pattern}.py"):
            assert "__future__" not in file.read_text()
            ast.parse(file.read_text(), feature_version=(3, 7))
