# SPDX-License-Identifier: Apache-2.0
"""The check of the names that ebsp uses in other libraries."""
import contextlib
import functools
import gc
import importlib
import sys
import weakref
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

import fakes
from ebsp import Error
from ebsp._patch import names, python


def need(module):
    return pytest.importorskip(module, reason=f"needs: {module}")


class Trainer:
    def train(self):
        self._loss = 0

    @property
    def _device(self):
        raise AssertionError("the check has evaluated a property")


def test_the_error_has_all_missing_names_and_the_versions(monkeypatch):
    monkeypatch.setitem(sys.modules, "transformers",
                        SimpleNamespace(__version__="9.1"))
    table = [names.present(Trainer(), "train _device _loop.reset"),
             names.later(Trainer(), "_loss _tokens"), names.optional("_other")]
    with pytest.raises(Error) as error:
        names.check("transformers", table)
    assert str(error.value) == (
        "ebsp needs Trainer._loop.reset, Trainer._tokens, which transformers "
        "9.1 does not have: ebsp is tested with transformers "
        + names.TESTED["transformers"][1])


def test_the_manual_has_the_tested_versions():
    page = Path(__file__).parents[2] / "man" / "ebsp-internals.7.pod"
    for name, versions in names.TESTED.values():
        assert f"=head2 {name} {versions}\n" in page.read_text()


@pytest.mark.parametrize("lockstep", ["", "1"])
def test_join_checks_pytorch_before_it_connects(monkeypatch, lockstep):
    torch = need("torch")
    join = importlib.import_module("ebsp.torch").join
    model = torch.nn.Linear(1, 1)
    monkeypatch.setenv("EBSP_WORKER", "1")
    monkeypatch.setenv("EBSP_LOCKSTEP", lockstep)
    monkeypatch.delattr(torch.nn.modules.batchnorm, "_NormBase")
    with pytest.raises(Error, match=r"needs torch\.\S+\._NormBase, which "
                       "PyTorch 2.* tested with PyTorch 2.6 to"):
        join(model, None, [])


def test_ddp_checks_pytorch_before_it_replaces_anything(monkeypatch):
    ddp = need("torch").nn.parallel.distributed
    forward = ddp.DistributedDataParallel.forward
    monkeypatch.delattr(ddp, "_DDPJoinHook")
    with pytest.raises(Error, match=r"needs \S+\._DDPJoinHook.main_hook, wh"):
        importlib.import_module("ebsp._ddp.hooks").install()
    assert ddp.DistributedDataParallel.forward is forward


def test_join_names_what_is_no_trainer(monkeypatch):
    need("torch")
    join = importlib.import_module("ebsp.transformers").join
    monkeypatch.setenv("EBSP_WORKER", "1")
    monkeypatch.setenv("EBSP_LOCKSTEP", "1")
    with pytest.raises(Error, match="Trainer._run_epoch, .*Trainer.log,"):
        join(Trainer())


@pytest.mark.parametrize("members", [
    {}, {"param_groups": [], "state_dict": lambda self: {"hypers": []}}])
def test_join_refuses_an_optimizer_that_it_cannot_drive(monkeypatch, members):
    """The first is like that of Keras, the second like that of fastai."""
    model = need("torch").nn.Linear(1, 1)
    join = importlib.import_module("ebsp.torch").join
    monkeypatch.setenv("EBSP_WORKER", "1")
    monkeypatch.setenv("EBSP_LOCKSTEP", "1")
    with pytest.raises(Error, match=r"cannot drive Adam .* None .*ebsp.step"):
        join(model, type("Adam", (), members)(), [])


@pytest.mark.parametrize("shapes, has_mask, tokens, expected", [
    ([(6, 9), (2, 4)], False, "all", (72, 72)),
    ([(1, 4), (1, 9)], True, "all", (18, 18)),
    ([(6, 9), (2, 4)], True, "non_padding", (72, 62)),
    ([(1, 54), (1, 8)], False, "all", (62, 62))])  # samples without padding
def test_the_trainer_counts_the_padding_of_the_whole_mini_batch(
        shapes, has_mask, tokens, expected):
    torch = need("torch")
    transformers = importlib.import_module(
        "ebsp._integrations.hugging_face.transformers")

    class Counting(SimpleNamespace):
        def floating_point_ops(self, batch):
            return batch["input_ids"].numel()

        def _track_num_input_tokens(self, batch):
            self.state.num_input_tokens_seen += batch["input_ids"].numel()

    trainer = Counting(
        model=None, current_flos=0,
        state=SimpleNamespace(num_input_tokens_seen=0),
        args=SimpleNamespace(include_num_input_tokens_seen=tokens))
    keys = ["input_ids", *["attention_mask"] * has_mask]
    transformers.add_work(trainer, [
        transformers.count_work(trainer, dict.fromkeys(keys, torch.ones(x)))
        for x in shapes])
    assert (trainer.current_flos,
            trainer.state.num_input_tokens_seen) == expected


@pytest.mark.parametrize("n_others", [0, 100])
def test_instances_are_found_among_few_and_many_classes(n_others):
    base = type("Base", (), {})
    kinds = [base, *(type("Child", (base,), {}) for _ in range(n_others + 2))]
    made = [base(), type("Grandchild", (kinds[1], kinds[2]), {})()]
    assert sorted(map(id, python.find_instances(base))) == sorted(
        map(id, made))


def test_searches_share_one_look_that_keeps_nothing_afterwards():
    kind = type("Scheduler", (), {})
    first = kind()
    with python.searching_once():
        assert python.find_objects(lambda x: x is kind) == [first]
        later, first = kind(), weakref.ref(first)
        assert python.find_objects(lambda x: x is kind) == [first()]
    assert first() is None
    assert python.find_objects(lambda x: x is kind) == [later]


def test_a_frozen_heap_hides_no_instance_and_keeps_no_garbage():
    kind = type("Scheduler", (), {})
    early, dropped = kind(), kind()
    dropped.cycle, dropped = dropped, weakref.ref(dropped)
    gc.freeze()
    try:
        late = kind()
        assert set(python.find_instances(kind)) == {early, late}
        assert set(python.find_objects(lambda x: x is kind)) == {early, late}
        assert dropped() is None
        assert not any(x is early for x in gc.get_objects())
    finally:
        gc.unfreeze()
    assert set(python.find_instances(kind)) == {early, late}
    assert gc.get_freeze_count() < 1000


@pytest.mark.parametrize("reduction, expected", [
    ("mean", 2), ("sum", 6), (max, 5), ("min", 1), (len, 1)])
def test_lightning_logs_the_whole_mini_batch_without_windows(reduction,
                                                             expected):
    """The third worker has a stand-in, and ebsp does not know `len`."""
    value, log = need("torch").tensor(1.0), Mock()
    windows = importlib.import_module("ebsp._integrations.lightning.windows")
    windows.log_at_once(fakes.Group([5.0, 2], [float("nan"), 0]),
                        SimpleNamespace(count=6, size=8), log, "x", value,
                        reduce_fx=reduction)
    assert log.call_args.args == ("x", expected)


def test_the_compiler_drops_no_wrapper():
    """It looks for the innermost function below those that it has made."""
    torch = need("torch")
    uncompiled = importlib.import_module("ebsp._patch.pytorch").uncompiled
    disable = torch.compiler.disable
    library = SimpleNamespace(list=disable(lambda: ["library"]))
    names.wrap(library, "list", lambda own: [*own(), "ebsp"])
    own = uncompiled(library.list)
    of_script = functools.wraps(own)(lambda: [*own(), "script"])
    assert disable(of_script)() == ["library", "ebsp", "script"]


def test_the_compiler_is_noticed_and_kept_out():
    torch = need("torch")
    is_compiling = torch.compiler.is_compiling
    uncompiled = importlib.import_module("ebsp._patch.pytorch").uncompiled
    inside = torch.compile(lambda x: x + int(is_compiling()), backend="eager")
    kept_out = uncompiled(lambda x: x + int(is_compiling()))
    outside = torch.compile(lambda x: kept_out(x.abs()), backend="eager")
    assert (inside(torch.zeros(())), outside(torch.zeros(()))) == (1, 0)


def test_no_tensor_that_the_compiler_traces_reaches_a_run():
    torch = need("torch")
    norms = importlib.import_module("ebsp._patch.batch_norm")
    losses = importlib.import_module("ebsp._patch.losses")
    loops = importlib.import_module("ebsp._patch.loops")
    norm, run = torch.nn.BatchNorm1d(2), Mock()
    observer = Mock(is_inside=False, enter=Mock(return_value=None))
    compute = torch.compile(
        lambda x, y: torch.nn.functional.cross_entropy(norm(x), y),
        backend="aot_eager")
    with contextlib.ExitStack() as scope:
        with names.until(scope):
            norms.replace(run.normalize, breaks_graphs=False)
            losses.watch_means(run.observe)
            loops.wrap_modules(observer)
            loops.wrap_losses(observer)
        compute(torch.eye(2), torch.arange(2)).backward()
    assert not run.mock_calls
    for (_, (args, _)), _ in observer.enter.call_args_list:
        assert all(type(x) is torch.nn.Parameter or losses._is_plain(x)
                   for x in args if torch.is_tensor(x))
