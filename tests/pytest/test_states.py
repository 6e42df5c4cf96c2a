# SPDX-License-Identifier: Apache-2.0
"""Whatever PyTorch can save comes back from a state, or is named as a gap."""
import collections
import copy
import ctypes
import itertools
import random
import sys
import tempfile
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import numpy as np
import pytest

from ebsp import Error, _abi, _tree
from ebsp._membership.unsaved import Unsaved

torch = pytest.importorskip("torch", reason="needs: torch")
sys.path.append(str(Path(__file__).parents[1] / "python"))

from ebsp._data.torch.generators import TorchGenerators  # noqa: E402
from ebsp._patch.pytorch import copy_all, enclose_updates  # noqa: E402
from ebsp._state.torch.objects import States  # noqa: E402
from ebsp._state.torch.replica import Replica  # noqa: E402
from ebsp._state.torch.rollback import Snapshot, rolling_back  # noqa: E402
from ebsp._state.torch.table import fingerprint  # noqa: E402
from ebsp._state.torch.tensors import Tensors  # noqa: E402
from ebsp._sync.torch.updates import Updates  # noqa: E402
from ebsp.torch import load  # noqa: E402
from fakes import send  # noqa: E402
from odd_tensors import About, Coded, Odd, Pair, Scaled, Side  # noqa: E402

nn = torch.nn
pytestmark = pytest.mark.filterwarnings("ignore")


def quantize_rows(x):
    return torch.quantize_per_channel(x, x[:, 0].abs(), torch.zeros(4).long(),
                                      0, torch.qint8)


TENSORS = {
    "wrapper": Coded.of, "subclass": Scaled,
    "coo": lambda x: x.relu().to_sparse(),
    "uncoalesced": lambda x: torch.sparse_coo_tensor([[1, 1, 0, 7]], x[0],
                                                     [1 << 40]),
    "csr": lambda x: x.relu().to_sparse_csr(),
    "csc": lambda x: x.relu().to_sparse_csc(),
    "bsr": lambda x: x.to_sparse_csr().to_sparse_bsr((2, 2)),
    "nested": lambda x: torch.nested.nested_tensor([x, x[:1]]),
    "conj": lambda x: (x * 1j).cdouble().conj(),
    "neg": lambda x: (x * 1j).conj().imag,
    "transposed": lambda x: x.t(), "meta": lambda x: x.to("meta"),
    "empty": lambda x: x[:0], "bool": lambda x: x > 0,
    "jagged": lambda x: torch.nested.nested_tensor([x, x[:1]],
                                                   layout=torch.jagged),
    "float8": lambda x: x.to(torch.float8_e4m3fn),
    "uint4": lambda x: x.view(torch.uint4),
    "bits": lambda x: x.view(torch.bits8).t()}
if hasattr(torch, "quantize_per_tensor"):
    TENSORS.update(
        quantized=lambda x: torch.quantize_per_tensor(x, 0.1, 3, torch.qint8),
        nibbles=lambda x: torch.quantize_per_tensor(x, 0.5, 3, torch.quint4x2),
        channels=quantize_rows)


def draw(kind):
    return TENSORS[kind](torch.randn(4, 4))


def show(x):
    if x.is_nested:
        return repr([x.layout, x.unbind()])
    if str(x.dtype) in ("torch.uint4", "torch.bits8"):
        return repr([x.dtype, x.view(torch.uint8)])
    return repr(x)


@pytest.fixture(autouse=True)
def without_search(monkeypatch):
    """A search of all objects for schedulers would take most of the time."""
    monkeypatch.setattr("ebsp._patch.python.find_objects", lambda _: [])
    torch.manual_seed(0)


def make(further=dict, keep=(), model=None, dtype=torch.float32,
         wrap=lambda opt: opt):
    model = (model or nn.Linear(3, 2).to(dtype))
    opt = Odd([x for x in model.parameters() if x.requires_grad], further)
    opt = wrap(opt)
    replica = Replica(Tensors(model, [opt]), None, [opt], None, keep)
    return SimpleNamespace(model=model, opt=opt, replica=replica)


def step(worker):
    for x in worker.opt.param_groups[0]["params"]:
        x.grad = x.detach().cos()
    worker.opt.step()
    worker.replica.count_step(0)
    return worker


def hand_over(lead, other):
    """The other loads twice from a file, which is wiped afterwards. Returns
    the state of its weight."""
    parts = _tree.pack(lead.replica.save())
    file = ctypes.create_string_buffer(sum(part.size for part in parts))
    assert sum(_tree.write_each(parts, ctypes.addressof(file))) == len(file)
    before, n_users = file.raw, sys.getrefcount(file)
    state = _tree.unpack(memoryview(file).cast("B"), borrows=True)
    for _ in range(2):
        other.replica.load(state, False)
    del state
    n_users_now = sys.getrefcount(file)
    assert (file.raw, n_users_now) == (before, n_users)
    ctypes.memset(file, 0x55, len(file))
    return other.opt.state.get(other.model.weight)


@pytest.mark.parametrize("kind", TENSORS)
def test_every_tensor_comes_back_in_an_optimizer_and_in_keep(kind):
    x, kept = draw(kind), {"old": draw(kind)}
    lead = step(make(lambda: {"x": x}, [{"old": x, "new": [x]}]))
    state = hand_over(lead, make(keep=[kept]))
    assert lead.replica.save()["gaps"] == []
    assert [*map(show, (state["x"], kept["old"], *kept["new"]))] == [
        show(x)] * 3


@pytest.mark.parametrize("is_buffer", [False, True])
@pytest.mark.parametrize("kind", TENSORS)
def test_every_constant_that_differs_is_taken_from_the_lead(kind, is_buffer):
    def make_worker():
        model, x = nn.Linear(3, 2), draw(kind)
        if is_buffer:
            model.register_buffer("x", x, kind in ("wrapper", "nested"))
        else:
            model.x = x if kind == "subclass" else nn.Parameter(x, False)
        with rolling_back([model]):
            return make(model=model)

    lead, other = make_worker(), make_worker()
    if not (is_buffer or kind in ("meta", "empty")):
        with pytest.raises(Error, match='the frozen "x.* has other values'):
            hand_over(lead, other)
    outlines = send([x.replica.describe_constants() for x in (lead, other)])
    for worker in lead, other:
        worker.replica.compare_constants(outlines)
        worker.replica.measure_untrained()
    hand_over(lead, other)
    assert show(other.model.x) == show(lead.model.x)
    assert fingerprint(other.model.x) == fingerprint(lead.model.x)


def test_a_state_dict_that_the_script_keeps_follows_the_count_of_batch_norm():
    lead, other = (make(model=nn.BatchNorm1d(3)) for _ in range(2))
    kept = other.model.state_dict()
    lead.model(torch.randn(4, 3))
    hand_over(lead, other)
    assert kept["num_batches_tracked"] == 1


def test_a_trained_wrapper_gives_its_values_and_keeps_its_codes():
    models = [nn.Module(), nn.Module()]
    for model in models:
        model.weight = nn.Parameter(draw("wrapper"))
    weight, values = models[0].weight.data, torch.empty(4, 4)
    copy_all([values], [weight])
    assert values.equal(weight.decode()) and values.equal(send(weight))
    hand_over(*(make(model=x) for x in models))
    assert show(models[1].weight) == show(weight)


def test_a_wrapper_that_takes_floats_is_in_the_vector_as_in_stored_runs():
    class Recoded(Coded):
        @classmethod
        def __torch_dispatch__(cls, function, types, args, kwargs=None):
            if "copy_" in str(function) and type(args[0]) is cls:
                args[0].codes.random_()
                return args[0]
            return super().__torch_dispatch__(function, types, args, kwargs)

    model = nn.Module()
    model.register_buffer("a", Recoded.of(torch.randn(4, 4)))
    model.register_buffer("b", draw("wrapper"))
    before = show(model.a), torch.get_rng_state().tolist()
    assert [x.name for x in Tensors(model, []).entries] == ["a"]
    assert (show(model.a), torch.get_rng_state().tolist()) == before


def test_other_values_come_back_with_their_classes():
    local = collections.namedtuple("Local", "x")
    values = dict(enumerate([
        torch.bfloat16, torch.strided, torch.device("cpu"), torch.Size([2]),
        1j, "text", b"\0", range(3), slice(2), frozenset([1]), Path("a"),
        np.float32(2), np.arange(2), np.dtype("f2"), local(1), {Side.LEFT: 1},
        [Pair(Side.RIGHT, 2)], About(torch.ones(1), 2), SimpleNamespace(a=1),
        collections.defaultdict(list, a=[1]), collections.OrderedDict(a=1),
        torch.ones(1, requires_grad=True), nn.Parameter(torch.ones(1))]))
    state = hand_over(step(make(lambda: {"values": values})), make())
    assert repr(state["values"]) == repr(values)


def test_random_generators_go_on():
    def draw_all(x):
        return [torch.rand(1, generator=x[0]), *(y.random() for y in x[1:])]

    own = [torch.Generator().manual_seed(5), random.Random(),
           np.random.default_rng(), np.random.RandomState()]
    state = hand_over(step(make(lambda: {"x": own})), make())
    assert draw_all(state["x"]) == draw_all(own)


def test_what_is_shared_stays_shared_and_layouts_stay():
    flat, other = torch.zeros(6), make()
    last = torch.rand(2, 3, 4, 5).to(memory_format=torch.channels_last)
    lead = make(lambda: dict(part=flat[2:4], flat=flat, last=last,
                             opt=lead.opt, bias=lead.model.bias))
    state = hand_over(step(lead), other)
    state["part"] += 1
    assert other.opt.state[other.model.bias]["flat"].sum() == 2
    assert state["opt"] is other.opt and state["bias"] is other.model.bias
    assert state["last"].stride() == last.stride()


def test_a_newcomer_makes_the_very_steps_of_the_lead():
    lead, other = (make(dtype=torch.bfloat16) for _ in range(2))
    hand_over(step(step(lead)), other)
    other.model.load_state_dict(lead.model.state_dict())
    masters = [step(step(step(x))).opt.state[x.model.weight]["master"]
               for x in (lead, other)]
    assert masters[1].dtype == torch.float64 and masters[0].equal(masters[1])


def test_each_worker_keeps_the_types_that_it_has_chosen():
    def make_worker(first, second):
        model = nn.Linear(3, 2).to(first)
        model.bias.data = model.bias.data.to(second)
        return make(model=model, keep=[
            {"type": first, "about": About(torch.ones(1, dtype=first), 0)}])

    lead = make_worker(torch.bfloat16, torch.float16)
    other = make_worker(torch.float16, torch.bfloat16)
    lead.opt.state[lead.model.weight].update(
        moment=torch.ones_like(lead.model.weight), way="add")
    state, kept = hand_over(lead, other), other.replica.keep[0]
    assert state["way"] == "add"
    assert {state["moment"].dtype, kept["type"],
            kept["about"].scale.dtype} == {torch.float16}


def test_a_state_is_loaded_into_the_memory_that_the_script_has():
    lead, other = (step(make(keep=[{"about": About(torch.rand(1), i)}]))
                   for i in range(2))
    about = other.replica.keep[0]["about"]
    codes = other.opt.state[other.model.weight]["moment"].codes
    assert hand_over(lead, other)["moment"].codes is codes
    assert about == lead.replica.keep[0]["about"]


def test_an_object_that_a_variable_names_stays_the_own():
    def run_script(mine, theirs):
        lead, other = (make(keep=[SimpleNamespace(a=x, b=About(0, x.shift))])
                       for x in (theirs, mine))
        hand_over(lead, other)
        return other.replica.keep[0]

    kept = run_script(About(0, 1), About(0, 2))
    assert (kept.a.shift, kept.b.shift) == (1, 2)


def test_the_extra_state_of_a_module_is_kept():
    class Counting(nn.Linear):
        def get_extra_state(self):
            return vars(self).get("count")

        def set_extra_state(self, state):
            self.count = state

    lead, other = (make(model=Counting(1, 1)) for _ in range(2))
    lead.model.count = 3
    hand_over(lead, other)
    assert other.model.count == 3


def test_a_further_pass_leaves_no_trace_in_a_subclass():
    model = nn.Module()
    model.register_buffer("a", draw("wrapper"))
    model.b = draw("subclass")
    before = repr([model.a, model.b])
    with rolling_back([model]):
        model.a.codes += 1
        model.b.data.add_(1)
    assert repr([model.a, model.b]) == before


@pytest.mark.parametrize("draws", [False, True])
def test_a_generator_counts_only_if_the_pass_has_used_it(draws):
    model = nn.Linear(1, 1)
    model.generator = torch.Generator()
    snapshot = Snapshot([model])
    with snapshot.rolling_back():
        torch.rand(int(draws), generator=model.generator)
        assert snapshot.has_drawn() == draws


@pytest.mark.parametrize("tag, fields", [
    ("object", [["this", "s"], None, {}]),
    ("object", [["os", "getpid"], None, {}]),
    ("object", [[tempfile.__name__, "TemporaryDirectory"], None, {}]),
    ("object", [["torch.nn", "Linear"], None, {}]),
    ("permuted", [_tree.LEFT_OUT, []]), ("view", [{}, [], [], 0]),
    ("jagged", [torch.ones(2, 2), torch.tensor([0, 3]), None, 1]),
    ("enum", [["builtins", "int"], "1"]),
    ("tensor", [["builtins", "dict"], [None, False], {}]), ("other", [])])
def test_a_state_chooses_no_code(tag, fields):
    worker = make(keep=[{}])
    state = {**worker.replica.save(), "keep": [{0: _tree.Tagged(tag, fields)}]}
    with pytest.raises(Error, match="the state of the run"):
        worker.replica.load(send(state), False)
    assert "this" not in sys.modules


def test_a_state_moves_no_function_and_names_no_address():
    def namespace(**attributes):
        return _tree.Tagged("object", [["types", "SimpleNamespace"], None,
                                       attributes])

    kept = {"f": len, "module": random}
    worker, own = make(keep=[kept]), _tree.Tagged("same", [_tree.LEFT_OUT])
    worker.replica.load(send({**worker.replica.save(), "keep": [{
        "f": own, "module": namespace(seed=_tree.LEFT_OUT),
        "new": namespace(g=_tree.Tagged("same", [own]),
                         __array_interface__={})}]}), False)
    assert kept == dict(f=len, module=SimpleNamespace(), new=SimpleNamespace())


@pytest.mark.parametrize("n_passes", [0, 1, 2])
@pytest.mark.parametrize("noise", [lambda: float(torch.rand(1)), random.random,
                                   np.random.rand])
def test_members_draw_the_same_in_a_step_and_their_own_elsewhere(noise,
                                                                 n_passes):
    def train(seed, size=2, update=noise):
        def step(closure=None):
            own.extend(closure() for _ in range(n_passes))
            common.append(update())

        own, common, opt = [], [], SimpleNamespace(step=step)
        group = Mock(size=size)
        replica = Mock(generators=TorchGenerators(), seed=0, steps=[0])
        updates = Updates(group, Mock(are_local=False), replica, 0)
        enclose_updates(opt, updates.begin, updates.pause, updates.end)
        replica.generators.seed_each(seed)
        for replica.steps[0] in range(2):
            opt.step(noise if n_passes else None)
            own.append(noise())
        return own, common, group.judge.called

    own, common, is_named = train(1)
    assert is_named and common == train(2)[1] and common[0] != common[1]
    assert train(1, 2, int) == train(1, 1, int) == (own, [0, 0], False)
    assert train(1, 1)[1][0] == own[n_passes]


def look(worker):
    group = Mock(size=2)
    gaps = Unsaved(group, worker.replica)
    for _ in range(3):
        step(worker)
        gaps.look_if_due()
    return group, gaps


def test_the_lead_tells_the_size_of_its_state_once():
    group, _ = look(make(keep=[{"x": torch.zeros(10_000), "f": len}]))
    waits = _abi.REPORT_TASK, _abi.REPORT_PROGRESS
    (_, (kind,), told), = [x for x in group.mock_calls
                           if x.args[0] not in waits]
    assert kind == _abi.REPORT_STATE_SIZE and 40_000 < told["samples"] < 50_000


def test_a_gap_in_an_optimizer_keeps_newcomers_out_and_changes_the_verdict():
    lead = make(lambda: {"turns": itertools.count()})
    group, gaps = look(lead)
    assert 'lack the count "turns" of Odd, ' in group.warn.call_args[0][0]
    assert hand_over(lead, make()) is None
    for has_members in True, False:
        gaps.take(send(lead.replica.save()), has_members)
    assert [x[0] for x in group.mock_calls[-2:]] == ["withdraw", "differ"]


def test_an_object_that_fails_costs_only_the_checkpoints():
    lead = make(keep=[Mock(state_dict=Mock(side_effect=ValueError("shy")))])
    group, gaps = look(lead)
    assert "loses the work: shy" in group.warn.call_args[0][0]
    assert hand_over(lead, make(keep=lead.replica.keep))
    gaps.take(send(lead.replica.save()), True)
    assert group.mock_calls[-1][0] == "doubt"


class Sharing(torch.optim.Optimizer):
    """Its state_dict lacks the state of the inner optimizer."""

    def __init__(self, inner):
        super().__init__(inner.param_groups, {})
        self.inner, self.param_groups = inner, inner.param_groups

    def step(self):
        self.inner.step()


class Delegating(torch.optim.Optimizer):
    param_groups = property(lambda self: self.inner.param_groups)

    def __init__(self, inner):
        self.inner, self.state = inner, {"own": {}}

    def step(self):
        self.inner.step()

    def state_dict(self):
        return self.inner.state_dict()

    def load_state_dict(self, state):
        assert self.state
        self.inner.load_state_dict(state)


class Nesting(Delegating):
    def state_dict(self):
        return [{"base": self.inner.state_dict()}]

    def load_state_dict(self, state):
        self.inner.load_state_dict(state[0]["base"])


@pytest.mark.parametrize("wrapper", [Sharing, Delegating, Nesting])
def test_a_wrapper_goes_on_with_the_groups_of_its_inner_optimizer(wrapper):
    lead, other = (make(wrap=lambda opt: wrapper(torch.optim.Adam(
        opt.param_groups[0]["params"]))) for _ in range(2))
    groups = [x.opt.param_groups[0] for x in (lead, other)]
    groups[0]["lr"] = 0.5
    hand_over(step(lead), other)
    other.model.load_state_dict(lead.model.state_dict())
    for group in groups:
        group["lr"] /= 2
    assert step(other).model.weight.equal(step(lead).model.weight)
    assert lead.replica.has_inner_steps()


def compare(lead, other, has_members=False):
    """What the other reports when it goes on from the lead's state."""
    group = Mock(size=2)
    hand_over(lead, other)
    Unsaved(group, other.replica).compare(send(lead.replica.save()),
                                          has_members, False)
    return [(name, args[0].partition(" differ in ")[2])
            for name, args, _ in group.mock_calls]


def test_values_that_were_kept_after_the_join_have_their_classes():
    def begin(**further):
        return dict(gone=1, total=torch.tensor(0), pair=[], number={},
                    counts=collections.Counter("ab"), **further)

    given, kept = begin(), begin(unknown=1)
    lead, other = make(keep=[given]), make(keep=[kept])
    del given["gone"]
    given.update(total=torch.tensor(0.5), pair=(1, 2), number=np.float64(2),
                 new=[{"x": collections.Counter("aab")}],
                 lists=collections.defaultdict(list, a=[1]),
                 torch=torch.Generator().manual_seed(7),
                 numpy=np.random.RandomState(1))
    assert compare(lead, other) == []
    assert kept.pop("torch").initial_seed() == 7 and given.pop("torch")
    assert kept.pop("numpy").rand() == given.pop("numpy").rand()
    assert kept.pop("unknown") and repr(kept) == repr(given)


@pytest.mark.parametrize("first", [lambda _: None, lambda x: x,
                                   nn.Module.state_dict])
def test_a_kept_copy_of_the_model_comes_back_apart_from_the_model(first):
    given, kept = {}, {}
    lead, other = make(keep=[given]), make(keep=[kept])
    given["best"] = copy.deepcopy(lead.model).eval()
    kept["best"], before = first(other.model), other.model.weight.clone()
    assert compare(lead, other) == []
    assert kept["best"].weight.equal(lead.model.weight)
    assert other.model.weight.equal(before) and not kept["best"].training


@pytest.mark.parametrize("x", [nn.Linear(1, 1), lambda: 0,
                               collections.defaultdict(lambda: 1)])
def test_a_kept_value_that_cannot_be_made_is_named(x):
    assert compare(make(keep=[{"x": x}]), make(keep=[{"x": None}])) == [
        ("doubt", f"the {type(x).__name__} at ['x'] of the dict in keep=")]


def test_a_tensor_that_only_one_side_has_is_named():
    from torch.nn.utils import prune
    lead, other = make(), make()
    prune.random_unstructured(lead.model, "weight", 3)
    names = '"weight" and "weight_mask" and more'
    assert compare(lead, other) == compare(other, lead) == [("differ", names)]
    assert compare(lead, other, True) == [("withdraw", names)]
    prune.identity(other.model, "weight")
    assert compare(lead, other) == []
    assert other.model.weight_mask.equal(lead.model.weight_mask)
    lead.model.register_buffer("count", torch.ones(1))
    assert compare(lead, other, True) == [("doubt", '"count"')]


@pytest.mark.parametrize("size", [0, 1])
def test_a_resized_buffer_is_kept(size):
    models = [nn.Linear(3, 2), nn.Linear(3, 2)]
    for model in models:
        model.register_buffer("scale", torch.ones(size))
    lead, other = (make(model=x) for x in models)
    lead.model.scale.resize_(3).fill_(2 * size)
    assert compare(lead, other) == []
    assert other.model.scale.equal(lead.model.scale)


def test_load_takes_a_resized_buffer_from_the_state(tmp_path):
    lead, model = make(model=nn.BatchNorm1d(1)), nn.BatchNorm1d(1)
    lead.model.running_mean = torch.rand(3)
    states = {"model": None, "program": {"replica": lead.replica.save()}}
    for name, tree in states.items():
        (tmp_path / f"{name}.safetensors").write_bytes(
            _tree.join(_tree.pack(tree)))
    load(model, tmp_path)
    assert model.running_mean.equal(lead.model.running_mean)


def test_a_resized_parameter_is_named_in_the_first_steps():
    lead = make()
    lead.model.bias.data = torch.ones(5)
    group, _ = look(lead)
    assert '"bias" of the shape [2] has become' in group.warn.call_args[0][0]


@pytest.mark.parametrize("choose, wanted", [
    (lambda x: x, ["0.weight", "1.weight"]), (lambda x: x[1:], [0]),
    (lambda x: {"0.weight": x[0]}, ["0.weight"])])
def test_a_kept_tensor_is_placed_beside_a_frozen_one_too(monkeypatch, choose,
                                                         wanted):
    monkeypatch.setattr("ebsp._state.torch.values.HOST", torch.device("meta"))
    model = nn.Sequential(nn.PReLU().requires_grad_(False), nn.PReLU())
    kept = choose([x.detach().clone() for x in model.parameters()])
    tree, = make(model=model, keep=[kept]).replica.save()["keep"]
    placed = tree.values() if isinstance(tree, dict) else tree
    assert [x.fields[1] for x in placed] == wanted


def test_pytorch_gets_ids_that_it_can_search_at_once(monkeypatch):
    model, given = nn.Linear(2, 2), []
    opt = torch.optim.SGD(model.parameters(), 0.1)
    states = States(model, list(model.parameters()))
    stored = send(states.save_optimizer(opt))
    monkeypatch.setattr(torch.optim.Optimizer, "load_state_dict",
                        lambda _, state: given.extend(state["param_groups"]))
    states.load_optimizer(opt, stored)
    ids = copy.deepcopy(given[0]["params"])
    assert ids == [0, 1] and 1 in ids and 2 not in ids
    with pytest.raises(TypeError, match="unhashable"):  # a list would compare
        assert [] not in ids
