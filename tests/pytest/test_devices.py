# SPDX-License-Identifier: Apache-2.0
"""Workers whose devices, types and gradient scalers differ."""
import importlib
from types import SimpleNamespace
from unittest import mock

import pytest

from ebsp import Error
from ebsp._error import is_out_of_memory
from ebsp._membership import membership
from ebsp._state.replica import COMPILED

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._device import memory  # noqa: E402
from ebsp._loop.torch import loader  # noqa: E402
from ebsp._patch import pytorch  # noqa: E402
from ebsp._state.torch.checksums import checksum  # noqa: E402
from ebsp._state.torch.constants import Constants  # noqa: E402
from ebsp._state.torch.replica import Replica  # noqa: E402
from ebsp._state.torch.scalers import Scalers  # noqa: E402
from ebsp._state.torch.table import fingerprint  # noqa: E402
from ebsp._state.torch.tensors import Tensors  # noqa: E402
from fakes import send  # noqa: E402

nn = torch.nn


def make_constants(dtype, seed=0):
    torch.manual_seed(seed)
    model = nn.Linear(40, 40).requires_grad_(False).to(dtype)
    model.register_buffer("mask", torch.full((2,), torch.finfo(dtype).min,
                                             dtype=dtype), persistent=False)
    return model, Constants(Tensors(model, []))


def join(lead, other):
    """Returns the names of the constants that have travelled."""
    descriptions = send([lead.describe(), other.describe()])
    for constants in lead, other:
        constants.compare(descriptions)
    state = send(lead.save())
    other.load(state)
    return [name for name, x in state["constants"].items()
            if torch.is_tensor(x)]


@pytest.mark.parametrize("dtype", [torch.float16, torch.float32])
def test_frozen_weights_of_another_type_stay_where_they_are(dtype):
    model, constants = make_constants(dtype)
    before = model.weight.clone()
    assert join(make_constants(torch.bfloat16)[1], constants) == []
    assert model.weight.dtype == dtype and model.weight.equal(before)


def test_other_frozen_weights_are_taken_in_the_own_type():
    (model, own), (given, lead) = (make_constants(torch.float32, 1),
                                   make_constants(torch.bfloat16))
    with pytest.raises(Error, match='the frozen "weight" has other values'):
        own.load(send(lead.save()))
    assert join(lead, own) == ["weight", "bias"]
    assert model.weight.dtype == torch.float32
    assert model.weight.equal(given.weight.float())


def test_many_constants_are_compared_in_several_calls(monkeypatch):
    monkeypatch.setattr(membership, "_CONSTANTS_IN_CALL", 2)
    own, other = (make_constants(torch.float32, seed)[1] for seed in (0, 1))
    notes = [[{name: other.describe()[name]}, 7, n_left]
             for n_left, name in enumerate(["bias", "mask", "weight"])]
    sizes = []

    def gather(what, value):
        sizes.append(len(value[0]))
        return send({0: value, 1: notes.pop()})

    replica = SimpleNamespace(describe_constants=own.describe,
                              compare_constants=own.compare,
                              digest_values=lambda: 7)
    assert membership.compare_models(mock.Mock(gather=gather), replica)
    assert sizes == [2, 1, 0] and list(own.describe()) == ["mask"]


@pytest.mark.parametrize("dtype", [torch.float32, torch.bfloat16])
@pytest.mark.parametrize("change", [
    torch.neg, torch.t, lambda x: x[[0, 2, 1, *range(3, 40)]]])
def test_frozen_weights_with_other_signs_or_in_another_order_differ(dtype,
                                                                    change):
    (given, lead), (model, _) = make_constants(dtype), make_constants(dtype)
    model.weight.copy_(change(given.weight))
    assert join(lead, Constants(Tensors(model, []))) == ["weight"]
    assert model.weight.equal(given.weight)


@pytest.mark.parametrize("dtype", [torch.bool, torch.int8, torch.float16,
                                   torch.float32, torch.int64])
def test_a_checksum_depends_on_the_values_and_not_on_the_layout(dtype):
    x = (torch.arange(2_100_003) % 101).view(3, -1).to(dtype)
    assert checksum(x) == checksum(x.t().contiguous().t())
    assert checksum(x[:1, 1]) == checksum(x[0, 1].clone())
    others = x, x.flip(0), x[:, 1:], x[:0], x[:1, 0]
    assert len(set(map(checksum, others))) == len(others)


def test_a_checkpoint_without_types_is_compared_by_its_fingerprints():
    model = make_constants(torch.float32)[0]
    state = {"constants": {"weight": fingerprint(model.weight)}}
    make_constants(torch.float32)[1].load(state)
    with pytest.raises(Error, match="has other values"):
        make_constants(torch.float32, 1)[1].load(state)


def test_a_fingerprint_in_pieces_is_the_sum_that_checkpoints_have():
    x = torch.randn(3, 700_001)
    for tensor, kind in (x, torch.int32), (x.half().t(), torch.int16):
        bits = tensor.reshape(-1).view(kind)
        assert fingerprint(tensor) == bits.sum(dtype=torch.int32)
    assert fingerprint(torch.tensor(True)) == 1


def make_pass(scalers, parameter, scale):
    """With a scale the loss comes from a scaler."""
    with mock.patch.object(pytorch, "watch_scaling") as watch:
        scalers.watch()
    loss = parameter.sum() * (scale or 1)
    if scale:
        watch.call_args[0][0](SimpleNamespace(get_scale=lambda: scale), loss)
    scalers.forget_pass()
    loss.backward()


def test_only_a_pass_with_a_scaled_loss_has_its_scale_divided_out():
    x = torch.ones(1, requires_grad=True)
    scalers = Scalers([x])
    for scale, divisor in (8, 8), (None, 1):
        make_pass(scalers, x, scale)
        x.grad.fill_(1)
        scalers.rescale(None, b"\1")
        assert scalers.get_divisor() == x.grad == divisor


def test_gradients_in_float16_keep_their_scale_which_must_be_equal():
    x, group = torch.ones(1, dtype=torch.half, requires_grad=True), mock.Mock()
    scalers = Scalers([x])
    make_pass(scalers, x, 8)
    for other, n_failures in (8, 0), (None, 1):
        scalers.take_scales([8, other])
        scalers.rescale(group, b"\1")
        assert (x.grad, group.fail.call_count) == (8, n_failures)


@pytest.mark.parametrize("has_closure", [False, True])
def test_a_worker_without_a_scaler_leaves_out_the_step_with_the_others(
        has_closure):
    x = torch.ones(1, requires_grad=True)
    scalers, opt = Scalers([x]), torch.optim.SGD([x], 1, weight_decay=1)
    pytorch.watch_steps(opt, lambda: scalers.begin_step(opt), scalers.end_step,
                        None)

    def all_reduce():
        x.grad = torch.tensor([gradient])
        scalers.take_scales([None, 8])
        scalers.check_gradients()
        x.grad.clamp_(max=2)

    for gradient, after in (torch.inf, 1), (2.0, -2):
        opt.step(closure=all_reduce if has_closure else all_reduce())
        assert (x, x.grad) == (after, 2)


def test_offloaded_layers_are_named():
    model = nn.Linear(1, 1)
    for places, is_slow in ([0], False), (["cpu"], False), ([0, "cpu"], True):
        model.hf_device_map = dict(enumerate(places))
        assert bool(Tensors(model, []).explain_offloading()) == is_slow
    with pytest.raises(Error, match='"weight" has no values'):
        Tensors(model.to("meta"), [])


def test_a_lack_of_memory_is_known_in_the_words_of_each_library():
    for text in ("CUBLAS_STATUS_ALLOC_FAILED", "miopenStatusAllocFailed",
                 "CUDNN_STATUS_INTERNAL_ERROR_DEVICE_ALLOCATION_FAILED",
                 "UR_RESULT_ERROR_OUT_OF_DEVICE_MEMORY", "CUDA out of memory",
                 "GET was unable to find an engine to execute this",
                 "Unable to find a valid cuDNN algorithm to run convolution",
                 "cuDNN error: CUDNN_STATUS_NOT_SUPPORTED. This error may",
                 "CUBLAS_STATUS_NOT_INITIALIZED when calling `cublasCreate`",
                 "STATUS_INTERNAL_ERROR, when calling `cusolverDnCreate`",
                 "NVML_SUCCESS == r INTERNAL ASSERT FAILED"):
        assert is_out_of_memory(RuntimeError(text))
    error = RuntimeError("an illegal memory access was encountered")
    assert not is_out_of_memory(error)
    error.__cause__ = MemoryError()
    assert is_out_of_memory(error)


def test_a_machine_tells_when_it_has_run_compiled_code():
    importlib.import_module("torch._dynamo.utils").counters.clear()
    replica = Replica(Tensors(nn.Linear(1, 1), []), None, [], None, ())
    compiled = torch.compile(lambda x: x.sin(), backend="eager")
    assert not replica.machine.endswith(COMPILED)
    compiled(torch.ones(1))
    assert replica.machine.endswith(COMPILED)


@mock.patch("ebsp._state.torch.replica.has_compiled", lambda: False)
def test_a_foreign_optimizer_may_have_compiled_code():
    class Muon(torch.optim.SGD):
        pass

    model = nn.Linear(1, 1)
    optimizers = [Muon(model.parameters(), 0.1)]
    replica = Replica(Tensors(model, optimizers), None, optimizers, None, ())
    assert replica.machine.endswith(COMPILED)


def test_an_xpu_gives_its_generator_and_its_name():
    xpu = mock.Mock(default_generators=["first", "second"])
    xpu.get_device_name.return_value = "Arc"
    with mock.patch.object(torch, "xpu", xpu, create=True):
        device = torch.device("xpu:1")
        assert memory.find_generators(device) == ["second"]
        assert memory.describe_machine(device).endswith("xpu Arc")


@pytest.mark.parametrize("pins", [False, True])
def test_a_stream_with_its_own_collate_function_is_pinned(pins):
    class Stream(torch.utils.data.IterableDataset):
        def __iter__(self):
            return iter([1, 2])

    own = torch.utils.data.DataLoader(Stream(), 2, collate_fn=sum,
                                      pin_memory=pins)
    with mock.patch("torch.cuda.is_available", return_value=True), \
            mock.patch.object(loader, "StreamFeed") as feed, \
            mock.patch.object(pytorch, "pin_batch", lambda x: ["pinned", x]):
        loader.make_feed(own, None, mock.Mock(), None, None)
        collator = feed.call_args[0][3]
        assert collator.collate(collator([1, 2]), range(2)) == (
            ["pinned", 3] if pins else 3)
