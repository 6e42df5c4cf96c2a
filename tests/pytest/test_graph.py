# SPDX-License-Identifier: Apache-2.0
"""What the graph of a backward pass shows of a loss that a cut would change.
"""
import pytest

torch = pytest.importorskip("torch")
nn, F = torch.nn, torch.nn.functional

from ebsp.torch._lockstep.graph import Sign, Watch  # noqa: E402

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
    "ignored": (Sign.DIVISOR, lambda h: F.cross_entropy(h, LABELS,
                                                        ignore_index=2)),
    "class weights": (Sign.DIVISOR, lambda h: F.cross_entropy(
        h, LABELS, torch.arange(1.0, N + 1))),
    "mask": (Sign.DIVISOR, lambda h: (h * MASK).sum() / MASK.sum()),
    "selection": (Sign.DIVISOR, lambda h: h[MASK].square().mean()),
    "sum": (Sign.SUM, lambda h: F.cross_entropy(h, LABELS, reduction="sum")),
    "factor": (Sign.FACTOR, lambda h: h.square().sum() * 0.1),
    "whole size": (Sign.FACTOR, lambda h: h.square().sum() / (3 * N)),
    "loop": (Sign.FACTOR,
             lambda h: torch.stack([x[:5].mean() for x in h]).mean()),
    "centered": (Sign.STATISTIC,
                 lambda h: (h[:, :5] - h[:, :5].mean(0)).exp().mean()),
    "root": (Sign.STATISTIC, lambda h: F.mse_loss(h, 0 * MASK.float()).sqrt()),
    "contrastive": (Sign.PRODUCT,
                    lambda h: F.cross_entropy(h @ h.tanh().T, LABELS)),
    "pairs": (Sign.PRODUCT,
              lambda h: (h[:, None] - h[None]).square().mean())}


def find_signs(compute, **options):
    torch.manual_seed(0)
    layer, signs = nn.Linear(N, N), set()
    loss = compute(layer(torch.randn(N, N)), layer.weight)
    Watch([loss], N, 3 * N, signs.add, **options)
    loss.backward()
    return signs


@pytest.mark.parametrize("name", RIGHT)
def test_a_mean_over_independent_samples_raises_no_alarm(name):
    assert find_signs(RIGHT[name]) == set()


@pytest.mark.parametrize("name", WRONG)
def test_each_cause_is_told_from_the_others(name):
    sign, compute = WRONG[name]
    assert find_signs(lambda h, w: compute(h)) == {sign}


def test_a_mean_may_be_over_groups():
    def compute(h, w):
        return F.cross_entropy(h[:, 0].reshape(-1, 3), LABELS[:2])

    assert find_signs(compute) == {Sign.DIVISOR}
    assert find_signs(compute, unit=3) == set()


def test_only_a_sum_is_wrong_to_divide_by_a_count_of_all_workers():
    for compute, signs in (
            (lambda h, w: h.square().sum() * 1 / 24, {Sign.COUNT}),
            (lambda h, w: h.square().sum() / 24 / N, {Sign.FACTOR}),
            (lambda h, w: h.square().mean() / 24, set())):
        assert find_signs(compute, counts=[24]) == signs
