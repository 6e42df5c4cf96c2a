# SPDX-License-Identifier: Apache-2.0
"""What the graph of a backward pass shows of a loss that a cut would change.
"""
import gc
import importlib

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")
nn, F = torch.nn, torch.nn.functional
checkpoint = importlib.import_module("torch.utils.checkpoint").checkpoint

from ebsp._checks.comparison import Cause  # noqa: E402
from ebsp._checks.torch.graph import Schedule, Watch  # noqa: E402
from ebsp._sync.torch.nodes import mark_corrected  # noqa: E402

N = 6  # samples; the other axes have this length, too
LABELS = torch.arange(N)
MASK = (torch.arange(N * N) < 23).view(N, N)


def attend(h):
    tokens = h[:, :, None] * torch.ones(N)
    layer = nn.TransformerEncoderLayer(N, 2, N, 0.0, batch_first=True)
    return layer(tokens).mean(1)


def normalize(h):
    return (h - h.mean(-1, keepdim=True)) / h.std(-1, keepdim=True)


RIGHT = {
    "mean": lambda h, w: h.square().mean(),
    "cross entropy": lambda h, w: F.cross_entropy(h, LABELS) / 4,
    "smoothed": lambda h, w: F.cross_entropy(h, LABELS, label_smoothing=0.1),
    "sum by samples": lambda h, w: h.square().sum() / 2 / N,
    "sum, then mean": lambda h, w: 3 * h.square().sum(1).mean(),
    "mse": lambda h, w: F.mse_loss(h, torch.ones(N, N)),
    "attention": lambda h, w: attend(h).square().mean(),
    "layer norm": lambda h, w: F.layer_norm(normalize(h), (N,)).exp().mean(),
    "penalty": lambda h, w: h.mean() + (w @ w.T).sum().sqrt() + w.sum(),
    "masked weight": lambda h, w: (h @ (w * MASK)).square().mean()}

WRONG = {
    "ignored": (Cause.TOKEN_MEAN,
                lambda h: F.cross_entropy(h, LABELS, ignore_index=2)),
    "class weights": (Cause.TOKEN_MEAN, lambda h: F.cross_entropy(
        h, LABELS, torch.arange(1.0, N + 1))),
    "mask": (Cause.TOKEN_MEAN, lambda h: (h * MASK).sum() / MASK.sum()),
    "selection": (Cause.TOKEN_MEAN, lambda h: h[MASK].square().mean()),
    "sum": (Cause.SUMMED_LOSS,
            lambda h: F.cross_entropy(h, LABELS, reduction="sum")),
    "mean, then sum": (Cause.SUMMED_LOSS,
                       lambda h: h[:, :5].square().mean(1).sum()),
    "factor": (Cause.FACTOR, lambda h: h.square().sum() * 0.1),
    "whole size": (Cause.FACTOR, lambda h: h.square().sum() / (3 * N)),
    "loop": (Cause.FACTOR,
             lambda h: torch.stack([x[:5].mean() for x in h]).mean()),
    "centered": (Cause.STATISTIC,
                 lambda h: (h[:, :5] - h[:, :5].mean(0)).exp().mean()),
    "root": (Cause.STATISTIC,
             lambda h: F.mse_loss(h, 0 * MASK.float()).sqrt()),
    "contrastive": (Cause.PRODUCT,
                    lambda h: F.cross_entropy(h @ h.tanh().T, LABELS)),
    "pairs": (Cause.PRODUCT,
              lambda h: (h[:, None] - h[None]).square().mean())}


def find_causes(compute, **options):
    torch.manual_seed(0)
    layer, causes = nn.Linear(N, N), set()
    loss = compute(layer(torch.randn(N, N)), layer.weight)
    Watch([loss], N, 3 * N, causes.add, **options)
    loss.backward()
    return causes


@pytest.mark.parametrize("name", RIGHT)
def test_a_mean_over_independent_samples_raises_no_alarm(name):
    assert find_causes(RIGHT[name]) == set()


@pytest.mark.parametrize("name", WRONG)
def test_each_cause_is_told_from_the_others(name):
    cause, compute = WRONG[name]
    assert find_causes(lambda h, w: compute(h)) == {cause}


@pytest.mark.parametrize("fits, compute", [
    (True, lambda h: 0.3 * (h * MASK).sum() / MASK.sum()),
    (True, lambda h: h[MASK].repeat(3).exp().mean()),
    (False, lambda h: F.cross_entropy(h, LABELS)),
    (False, lambda h: 0.3 * h[~MASK].sum() / (~MASK).sum())])
def test_one_weight_has_to_fit_all_terms(fits, compute):
    causes = find_causes(
        lambda h, w: (h[MASK].square().mean() + compute(h) + w.sum()) / 4,
        weight=float(MASK.sum()))
    assert (Cause.DIVISORS not in causes) == fits


# ---- whole models, on shares of several sizes ----

T, D = 12, 8  # steps of a sequence, and features


def encode(x):
    return nn.Linear(D, D)(nn.Linear(D, D)(x).tanh())


def embed(x):
    return F.normalize(encode(x).mean(1), dim=-1)


def pad(x):
    """A mask for sequences of unequal lengths."""
    return torch.arange(T) < 2 + 7 * torch.arange(len(x))[:, None] % (T - 1)


def classify(scores, **options):
    labels = torch.arange(len(scores)) % scores.shape[1]
    return F.cross_entropy(scores, labels, **options)


def corrected(loss):
    mark_corrected(loss)
    return loss


def model_language(x, **options):
    layer = nn.TransformerEncoderLayer(D, 2, D, 0.0, batch_first=True)
    logits = encode(layer(x, src_key_padding_mask=~pad(x)))[:, :-1]
    labels = torch.where(pad(x), 1, -100)[:, 1:]
    return corrected(F.cross_entropy(logits.reshape(-1, D), labels.flatten(),
                                     **options))


def convolve(x):
    return nn.Sequential(nn.Conv2d(1, 4, 3), nn.GroupNorm(2, 4), nn.ReLU(),
                         nn.Conv2d(4, 6, 1))(x[:, None])


def dice(p, *axes):
    p, t = p.sigmoid(), (torch.rand_like(p) < 0.3).float()
    return 1 - 2 * (p * t).sum(*axes) / (p.sum(*axes) + t.sum(*axes) + 1)


def focal(x):
    terms = classify(encode(x)[:, 0], reduction="none")
    return ((1 - (-terms).exp()) ** 2 * terms).mean()


def vae(x):
    mean, log = encode(x.mean(1)).chunk(2, 1)
    z = mean + torch.randn_like(log) * (log / 2).exp()
    kl = (mean ** 2 + log.exp() - log - 1).sum(1) / 2
    error = F.mse_loss(nn.Linear(D // 2, D)(z), x[:, 0], reduction="sum")
    return error / len(x) + kl.mean()


def pool_nodes(x):
    """A graph network has all nodes of all samples in one list."""
    owners = pad(x).nonzero()[:, 0]
    return classify(torch.zeros(len(x), D).index_add(0, owners,
                                                     encode(x[pad(x)])))


def compare_views(x):
    a, b = encode(torch.cat([x, x + 1]).flatten(0, 1)).chunk(2)
    return F.cosine_similarity(a, b).mean()


def weigh_tasks(x):
    h, s = encode(x), torch.ones(2, requires_grad=True)
    return (h.square().mean() * (-s[0]).exp() + h.abs().mean() / s[1] ** 2
            + s.sum())


def simclr(x):
    z = embed(torch.cat([x, x + 1]))
    s = F.cosine_similarity(z[:, None], z[None], dim=-1)
    own = torch.eye(len(z), dtype=torch.bool)
    s = s.masked_fill(own, -9e15)
    return (s.logsumexp(-1) - s[own.roll(len(x), 0)]).mean()


def mine_triplets(x):
    z, n = embed(x), len(x)
    d = z.pow(2).sum(1, keepdim=True).expand(n, n)
    d = (d + d.t()).addmm_(z, z.t(), alpha=-2).clamp(min=1e-12).sqrt()
    return F.margin_ranking_loss((d + 9 * torch.eye(n)).min(1)[0], d.max(1)[0],
                                 torch.ones(n), margin=0.3)


def cox(x):
    s = encode(x)[:, 0, 0]
    return (s.exp().cumsum(0).log() - s).mean()


def mix_up(x):
    h = encode(x)[:, 0]
    return classify(0.7 * h + 0.3 * h.roll(1, 0))


RIGHT_MODELS = {
    "language": model_language,
    "smoothed language": lambda x: model_language(x, label_smoothing=0.1),
    "time first": lambda x: classify(
        nn.LSTM(D, D)(x.transpose(0, 1))[0].mean(0)),
    "time first, flat": lambda x: encode(nn.LSTM(D, D)(x.transpose(0, 1))[0]
                                         ).flatten(0, 1).softmax(1).std(1)
    .mean(),
    "pooled convolution": lambda x: classify(convolve(x).mean((2, 3))),
    "dice of each sample": lambda x: dice(convolve(x), (2, 3)).mean(),
    "dice in a loop": lambda x: sum(dice(p.flatten()[:-1])
                                    for p in convolve(x)) / len(x),
    "diffusion": lambda x: (torch.rand(len(x)) * (encode(x) - x).square()
                            .mean((1, 2))).mean(),
    "distillation": lambda x: F.kl_div(
        encode(x).log_softmax(-1), x.softmax(-1), reduction="batchmean"),
    "given triplets": lambda x: F.triplet_margin_loss(
        embed(x), embed(x + 1), embed(-x)),
    "stable softmax": lambda x: (
        lambda h: classify(h - h.max()))(encode(x)[:, 0]),
    "stacked losses": lambda x: torch.stack(
        [classify(embed(x)), encode(x).abs().mean()]).sum(),
    "mean, then sum": lambda x: encode(x[:, 0]).square().mean(0).sum(),
    "factor inside": lambda x: 0.5 * encode(x).square().sum() / len(x),
    "frozen head": lambda x: classify(F.linear(
        Square.apply(embed(x)).exp(), torch.randn(7, D))),
    "16 bits": lambda x: encode(x).bfloat16().square().sum() / (31 * len(x)),
    "nothing selected": lambda x: classify(embed(x)) + encode(x)[:0].sum(),
    "focal": focal, "vae": vae, "graphs": pool_nodes, "views": compare_views,
    "learned weights": weigh_tasks}

WRONG_MODELS = {
    "einsum": (Cause.PRODUCT, lambda x: classify(
        torch.einsum("id,jd->ij", embed(x), embed(x + 1)))),
    "temperature": (Cause.PRODUCT, lambda x: classify(
        torch.ones((), requires_grad=True) * embed(x) @ embed(x + 1).T)),
    "first tokens": (Cause.PRODUCT, lambda x: (
        lambda h: classify(h @ h.T / 9))(encode(x)[:, 0])),
    "simclr": (Cause.PRODUCT, simclr), "mined": (Cause.PRODUCT, mine_triplets),
    "input with a gradient": (Cause.PRODUCT,
                              lambda x: simclr(x.requires_grad_())),
    "positions": (Cause.PRODUCT,
                  lambda x: simclr(x + nn.Parameter(torch.ones(T, D)))),
    "recurrent": (Cause.SUMMED_LOSS,
                  lambda x: nn.LSTM(D, D, batch_first=True)(x)[0]
                  .square().sum()),
    "normalized": (Cause.SUMMED_LOSS,
                   lambda x: nn.LayerNorm(D)(x).square().sum()),
    "cox": (Cause.PRODUCT, cox), "mixup": (Cause.PRODUCT, mix_up),
    "flat dice": (Cause.STATISTIC, lambda x: dice(convolve(x).view(-1))),
    "flat root": (Cause.STATISTIC, lambda x: F.mse_loss(
        encode(x).view(-1, D), x.view(-1, D)).sqrt()),
    "norm": (Cause.STATISTIC, lambda x: torch.norm(encode(x) - x)),
    "beside a corrected loss": (Cause.TOKEN_MEAN, lambda x: model_language(x)
                                + encode(x).square().sum() / 101)}


class Square(torch.autograd.Function):
    @staticmethod
    def forward(context, x):
        context.save_for_backward(x)
        return x * x

    @staticmethod
    def backward(context, gradient):
        return 2 * gradient * context.saved_tensors[0]


def call_for_each(x):
    layer = nn.Linear(D, D)
    return classify(torch.stack([layer(h[:len(x)]).amax(0) for h in x]))


UNCLEAR_MODELS = {
    "function": lambda x: Square.apply(encode(x)).mean(),
    "frozen tower": lambda x: classify(embed(x) @ x[:, 0].T),
    "no layer": lambda x: (x * nn.Parameter(torch.ones(D))).square().sum(),
    "shared classes": lambda x: classify(embed(x)
                                         @ encode(torch.ones(7, D)).T),
    "a call for each sample": call_for_each}


def watch_model(compute, n):
    torch.manual_seed(0)
    causes, loss = set(), compute(torch.randn(n, T, D))
    Watch([loss], n, 5 * n + 1, causes.add)
    loss.backward()
    return causes


@pytest.mark.parametrize("n", [2, 3, 4, D, T])
@pytest.mark.parametrize("name", RIGHT_MODELS)
def test_a_right_loss_raises_no_alarm(name, n):
    assert watch_model(RIGHT_MODELS[name], n) == set()


@pytest.mark.parametrize("n", [3, 4, D])  # T would look like the samples
@pytest.mark.parametrize("name", WRONG_MODELS)
def test_a_wrong_loss_is_found_whatever_its_operations(name, n):
    cause, compute = WRONG_MODELS[name]
    assert watch_model(compute, n) == {cause}


@pytest.mark.parametrize("n", [2, 3, D])
@pytest.mark.parametrize("name", UNCLEAR_MODELS)
def test_a_doubt_is_no_alarm(name, n):
    assert watch_model(UNCLEAR_MODELS[name], n) == {Cause.UNCLEAR}


def test_a_watch_that_fails_leaves_the_pass_alone(monkeypatch):
    monkeypatch.setattr("ebsp._checks.torch.coupling._project", None)
    assert watch_model(simclr, 3) == {Cause.UNCLEAR}


def test_the_rows_of_another_loader_may_be_whole():
    assert watch_model(lambda x: classify(encode(torch.ones(16, D))),
                       3) == {Cause.FACTOR}


@pytest.mark.parametrize("is_checkpointed", [False, True])
def test_the_script_notices_nothing(is_checkpointed):
    def run(is_watched):
        torch.manual_seed(0)
        layer, calls = nn.Linear(N, N), []

        def compute(h):
            calls.append("forward")
            scores = F.dropout(h) @ h.T
            scores.register_hook(lambda _: calls.append("hook"))
            return classify(scores)

        h = layer(torch.randn(N, N))
        h.retain_grad()
        loss = (checkpoint(compute, h, use_reentrant=False) if is_checkpointed
                else compute(h))
        if is_watched:
            Watch([loss], N, 3 * N, causes.add)
            gc.collect()
        loss.backward()
        return calls, [x.tolist() for x in (h.grad, layer.weight.grad,
                                            torch.rand(1))]

    causes = set()
    assert run(True) == run(False)
    assert causes


def test_unequal_shares_and_ever_fewer_later_passes_are_watched():
    schedule = Schedule()
    assert [i for i in range(1, 200)
            if schedule.takes(8 if i < 30 else 12, i >= 30)] == [
                1, 2, 3, 8, 12, 18, 27, 30, 31, 32, 40, 60, 90, 135]


def test_the_first_timed_pass_of_each_size_is_not_watched():
    schedule = Schedule(spared=3)
    assert [i for i in range(1, 40)
            if schedule.takes(8 if i < 6 else 12, i >= 6)] == [
                1, 2, 4, 6, 7, 9, 10, 15, 22, 33]


def test_a_mean_may_be_over_groups():
    def compute(h, w):
        return F.cross_entropy(h[:, 0].reshape(-1, 3), LABELS[:2])

    assert find_causes(compute) == {Cause.TOKEN_MEAN}
    assert find_causes(compute, unit=3) == set()


def test_only_a_sum_is_wrong_to_divide_by_a_count_of_all_workers():
    for compute, causes in (
            (lambda h, w: h.square().sum() * 1 / 24, {Cause.COUNT}),
            (lambda h, w: h.square().sum() / 24 / N, {Cause.FACTOR}),
            (lambda h, w: h.square().mean() / 24, set())):
        assert find_causes(compute, counts=[24]) == causes


class Fused(torch.autograd.Function):
    """A layer whose output is reduced over these axes."""

    @staticmethod
    def forward(context, h, weight, axes):
        return (h @ weight)[:, :5].mean(axes)

    @staticmethod
    def backward(context, gradient):
        return torch.ones(N, N), torch.ones(N, N), None


@pytest.mark.parametrize("axes", [(0, 1), (0,), (1,)])
def test_an_unknown_node_that_reduces_the_samples_is_a_doubt(axes):
    causes = find_causes(
        lambda h, w: Fused.apply(h, w, axes).mean() + h.mean())
    assert (Cause.UNKNOWN in causes) == (0 in axes)


def test_a_constant_in_place_of_a_loss_is_no_doubt():
    assert not find_causes(lambda h, w: torch.zeros((), requires_grad=True))
